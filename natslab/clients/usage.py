"""Which subjects a client has used, from which follow the permissions that it needs."""

from __future__ import annotations

MOST = 2000  # different subjects that are kept of one client, and requests that it may still answer


class Usage:
    """Of all connections of one name. Written on the client's loop, so a reader takes copies."""

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        """Forget it all."""
        self.published: set[str] = set()
        self.acks: dict[str, str] = {}  # one for each consumer
        self.subscribed: set[tuple[str, str]] = set()  # subject and queue group
        self.inboxes: dict[str, str] = {}  # one for each prefix
        self.replies: dict[str, int] = {}  # of requests that it got, and how often it answered
        self.responses = 0  # the most answers to one request
        self.request = ""  # the subject of its last one
        self.complete = True

    def asked(self, reply: str) -> None:
        """It got a request."""
        if len(self.replies) >= MOST:
            self.replies = dict(list(self.replies.items())[MOST // 2 :])
        self.replies[reply] = 0

    def answers(self, subject: str) -> bool:
        """Whether a publish there is an answer. Of a fast subscription not every request is known."""
        return subject in self.replies or (bool(self.replies) and subject.startswith("_INBOX"))

    def ack(self, subject: str) -> None:
        """It answered a consumer's delivery."""
        self.acks[subject.rsplit(".", 5)[0]] = subject

    def publish(self, subject: str, count: int = 1) -> None:
        """It published there."""
        if subject in self.published:
            return
        if subject.startswith("$JS.ACK."):
            self.ack(subject)
        elif self.answers(subject):
            if subject in self.replies:
                count = self.replies[subject] = self.replies[subject] + count
            self.responses = max(self.responses, count)
        elif len(self.published) < MOST:
            self.published.add(subject)
        else:
            self.complete = False

    def subscribe(self, subject: str, queue: str, inbox_prefix: str) -> None:
        """It subscribed there."""
        if subject.startswith(f"{inbox_prefix}."):
            self.inboxes[inbox_prefix] = subject
        elif len(self.subscribed) < MOST:
            self.subscribed.add((subject, queue))
        else:
            self.complete = False
