"""Record which subjects a client has used, to derive the permissions that it needs."""

from __future__ import annotations

MAX_SUBJECTS = 2000  # distinct subjects kept per client, and likewise requests that it may still reply to


class Usage:
    """The subjects used by all connections of one name. Written on the client's loop, so read copies.

    `complete` becomes False when a subject is left out because of the size limit.
    """

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        """Forget everything that was recorded."""
        self.published: set[str] = set()
        self.acks: dict[str, str] = {}  # one ack subject per consumer
        self.subscribed: set[tuple[str, str]] = set()  # subject and queue group
        self.inboxes: dict[str, str] = {}  # one inbox subject per prefix
        self.replies: dict[str, int] = {}  # reply subject of a received request -> replies sent
        self.max_responses = 0  # the largest number of replies to one request
        self.last_request = ""  # the subject of its last request
        self.complete = True

    def record_request(self, reply: str) -> None:
        """Record the reply subject of a received request; at the limit, forget the older half."""
        if len(self.replies) >= MAX_SUBJECTS:
            self.replies = dict(list(self.replies.items())[MAX_SUBJECTS // 2 :])
        self.replies[reply] = 0

    def is_reply(self, subject: str) -> bool:
        """Return whether a publish to `subject` is a reply to a received request.

        After any request every _INBOX subject counts, because a fast subscription does not record all
        requests.
        """
        return subject in self.replies or (bool(self.replies) and subject.startswith("_INBOX"))

    def record_ack(self, subject: str) -> None:
        """Record an ack subject, replacing the previous one of the same consumer."""
        self.acks[subject.rsplit(".", 5)[0]] = subject

    def record_publish(self, subject: str, count: int = 1) -> None:
        """Record `count` publishes to a subject: as an ack, as replies, or in `published`.

        Replies may increase `max_responses`. If `published` is full, a new subject only clears `complete`.
        """
        if subject in self.published:
            return
        if subject.startswith("$JS.ACK."):
            self.record_ack(subject)
        elif self.is_reply(subject):
            if subject in self.replies:
                count = self.replies[subject] = self.replies[subject] + count
            self.max_responses = max(self.max_responses, count)
        elif len(self.published) < MAX_SUBJECTS:
            self.published.add(subject)
        else:
            self.complete = False

    def record_subscription(self, subject: str, queue: str, inbox_prefix: str) -> None:
        """Record a subscription: in `inboxes` if it is under `inbox_prefix`, else in `subscribed`.

        If `subscribed` is full, this only sets `complete` to False.
        """
        if subject.startswith(f"{inbox_prefix}."):
            self.inboxes[inbox_prefix] = subject
        elif len(self.subscribed) < MAX_SUBJECTS:
            self.subscribed.add((subject, queue))
        else:
            self.complete = False
