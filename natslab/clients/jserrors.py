"""Explanations of JetStream's error codes, filled in with the names from the request.

All codes of nats-server 2.15 (server/errors.json) are covered. For a code of a newer server, the server's own
description is shown.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import partial
from typing import Any

from natslab._util.text import command, quoted

_UNCHANGED_HINT = "Nothing was changed."
_NEEDS_CLUSTER = (
    "This operation requires a cluster, but the server is standalone",
    "Start a three-server lab: %natslab down, then %natslab up --servers 3",
)

#: Code -> (problem, hint). `{said}` is the server's description; `_placeholders` defines the other names.
MEANINGS: dict[int, tuple[str, str]] = {
    10002: (
        "{Place} would exceed the account's JetStream limits",
        "Check the limits with %nats account info, then delete a stream or request fewer resources.",
    ),
    10003: ("JetStream cannot parse the request", "A field is malformed: {said}."),
    10004: ("Not every server replied", "Try again, and check which servers are up with %natslab status."),
    10005: (
        "{Place} cannot be placed with {replicas} replicas: {said}",
        "Each replica needs its own server with the requested tags and cluster.",
    ),
    10006: _NEEDS_CLUSTER,
    10007: ("{Place} is not on this server", "Check which servers are up with %natslab status."),
    10008: (
        "JetStream is temporarily unavailable because it has no leader",
        "More than half of the servers must be up. Check with %natslab status.",
    ),
    10009: ("This server is not the leader, so it cannot handle the request", "Wait a moment and try again."),
    10010: _NEEDS_CLUSTER,
    10011: ("This operation does not support tags", "Remove the tags."),
    10012: (
        "Consumer {consumer} cannot be created on {place}: {said}",
        "Correct that setting and try again.",
    ),
    10013: (
        "{Place} already has a consumer {consumer} with a different configuration",
        "Choose another name, or edit the existing consumer: %js consumer edit {stream} {consumer}",
    ),
    10014: ("{Place} has no consumer {consumer}", "List its consumers: %js consumer ls {stream}"),
    10015: (
        "The delivery subject for the snapshot is invalid",
        "Use a subject without wildcards.",
    ),
    10016: ("A durable consumer needs a name", "Specify a name."),
    10017: ("The request contains two different consumer names", "Use the same name in both places."),
    10018: (
        "The request is for a durable consumer, but its configuration has no durable name",
        "Add durable_name.",
    ),
    10019: (
        "The request subject contains a consumer name, but the configuration does not",
        "Add durable_name, or omit the name.",
    ),
    10020: ("An ephemeral consumer cannot have a durable name", "Omit either the name or --ephemeral."),
    10021: (
        "The external API prefix overlaps with the subjects of {place}: {said}",
        "Choose another prefix.",
    ),
    10022: (
        "The external delivery prefix overlaps with the subjects of {place}: {said}",
        "Choose another prefix.",
    ),
    10023: (
        "The server has reached its JetStream resource limit",
        "Delete messages or streams. Check the current usage with %nats account info.",
    ),
    10024: ("The external delivery prefix contains a wildcard: {said}", "Use a prefix without wildcards."),
    10025: (
        "JetStream cannot parse the request: {said}",
        "A field is unknown to the server or has the wrong type.",
    ),
    10026: (
        "{Place} has reached its max_consumers limit",
        "Delete a consumer: %js consumer rm {stream} NAME -f. This limit cannot be changed on an existing "
        "stream.",
    ),
    10027: ("The account has reached its stream limit", "Delete a stream: %js stream rm NAME -f"),
    10028: (
        "There is not enough memory for {place}",
        "Lower max_bytes, use file storage, or delete a memory stream.",
    ),
    10029: (
        "The mirror cannot read from its origin stream: {said}",
        "Check that the origin stream exists: %js stream ls",
    ),
    10030: (
        "A mirror's maximum message size cannot be smaller than that of its origin stream",
        "Omit max_msg_size, or raise it to at least the origin's value.",
    ),
    10031: (
        "A mirror copies exactly one stream and cannot also have sources",
        "Use either mirror or sources.",
    ),
    10032: ("A mirror cannot have both a start sequence and a start time", "Remove one of them."),
    10033: (
        "A mirror cannot have both a filter and a subject transform",
        "Use only subject_transforms, whose src acts as the filter.",
    ),
    10034: (
        "{Place} is a mirror, so it gets all its messages from its origin and cannot have subjects",
        "Remove the subjects, or use sources instead. To stop mirroring, use stream edit --no-mirror.",
    ),
    10035: ("The account does not exist", "Check your credentials."),
    10036: ("This operation is not supported in a cluster", "Run it on a standalone server."),
    10037: (
        "There is no such message in {place}",
        "The message was never stored, was deleted or has expired. Check the stream: %js stream state "
        "{stream}",
    ),
    10038: ("This request must not have a payload", "Remove the payload."),
    10039: (
        "JetStream is not enabled for this account",
        "Connect as a user in another account. The lab's default user has JetStream access.",
    ),
    10040: ("That server has no replica of {place}", "See which servers have one: %js stream info {stream}"),
    10041: (
        "The servers could not reach consensus: {said}",
        "Wait a moment and try again. See %natslab log for details.",
    ),
    10042: ("The server could not receive the backup: {said}", "See %natslab log for the reason."),
    10043: (
        "Message {seq} is not in {place}",
        "Check which sequences it contains: %js stream state {stream}",
    ),
    10044: ("There is no such server in the cluster", "List the servers with %natslab status."),
    10045: (
        "{Place} cannot read from one of its sources: {said}",
        "Check that the source stream exists: %js stream ls",
    ),
    10046: (
        "{Place} has a smaller maximum message size than one of its sources",
        "Omit max_msg_size, or raise it to at least the source's value.",
    ),
    10047: ("There is not enough storage for {place}", "Lower max_bytes, or delete a stream."),
    10048: ("{Place} cannot be placed: {said}", "Check the servers with %natslab status."),
    10049: ("{Place} cannot be created: {said}", "Correct that setting and try again."),
    10050: ("{Place} cannot be deleted: {said}", _UNCHANGED_HINT),
    10051: ("The operation on {place} failed: {said}", _UNCHANGED_HINT),
    10052: (
        "The configuration of {place} is invalid: {said}",
        "Nothing was changed. Correct that field and try again.",
    ),
    10053: ("{Place} has reached a limit: {said}", "Raise the limit: %js stream edit {stream}"),
    10054: (
        "The message exceeds the maximum message size of {place} (max_msg_size)",
        "Send a smaller message, or raise the limit: %js stream edit {stream} --max-msg-size 1MB",
    ),
    10055: (
        "The mirror configuration of {place} cannot be changed",
        "Stop mirroring with --no-mirror, or create another stream.",
    ),
    10056: (
        "The stream name in the request subject ({stream}) does not match the one in the configuration "
        "({name})",
        "Use the same name in both places.",
    ),
    10057: (
        "The message cannot be deleted from {place}: {said}",
        "Check which sequences it contains: %js stream state {stream}",
    ),
    10058: (
        "{Place} already exists with a different configuration",
        "Choose another name, or edit the existing stream: %js stream edit {stream}",
    ),
    10059: ("There is no {such}", "List the existing ones: %js {things} ls"),
    10060: (
        "The stream that captures {subject} is not the expected stream",
        "Find out which stream captures it: %js stream find --subject {subject}",
    ),
    10061: (
        "The replica count of {place} cannot be changed",
        "Create another stream and copy the messages to it.",
    ),
    10062: ("{Place} cannot be restored: {said}", "Check that the backup is complete."),
    10063: (
        "The stream's sequence number does not match the expected one",
        "Read the current sequence number and try again.",
    ),
    10064: ("{Place} cannot be backed up: {said}", "Try again with --check to find out what is damaged."),
    10065: (
        "Another stream already captures {subjects}, and the subjects of two streams must not overlap",
        "Choose subjects that do not overlap. To find the other stream, run: %js stream find --subject "
        "{subject}",
    ),
    10066: (
        "The stream template cannot be created: {said}",
        "Templates are no longer supported. Create a stream instead.",
    ),
    10067: (
        "The stream template cannot be deleted: {said}",
        "Templates are no longer supported. Delete the streams instead.",
    ),
    10068: ("There is no such stream template", "Templates are no longer supported. Use streams instead."),
    10069: ("{Place} cannot be updated: {said}", _UNCHANGED_HINT),
    10070: (
        "The stream's last Nats-Msg-Id does not match the expected one: {said}",
        "Read the last message, then publish again with its ID as the expected message ID.",
    ),
    10071: (
        "The last sequence number does not match the expected one: {said}",
        "Read the latest message, then publish again with its sequence number as the expected sequence.",
    ),
    10072: (
        "The server cannot write the backup to disk",
        "The disk may be full. See %natslab log for the reason.",
    ),
    10073: (
        "The request contains two different stream template names",
        "Templates are no longer supported. Use streams instead.",
    ),
    10074: (
        "{Group} cannot have {replicas} replicas because a standalone server supports only one",
        "On a standalone server, use --replicas 1 (num_replicas: 1 in YAML).",
    ),
    10075: (
        "No other server can take over the replica",
        "The cluster needs a server that does not have a replica yet.",
    ),
    10076: ("JetStream is not enabled on this server", "Enable it in the server's configuration."),
    10077: (
        "The message was not stored: {said}",
        "The stream is full and discards new messages. Raise its limit, purge it, or use --discard old.",
    ),
    10078: ("The request has no consumer configuration", "Add a configuration to the request."),
    10079: ("The delivery subject contains a wildcard", "Use a literal subject: --target deliver.here"),
    10080: ("A push consumer cannot have a limit on waiting pull requests", "Remove max_waiting."),
    10081: (
        "The consumer would deliver its messages back into {place}",
        "Use a delivery subject that no stream captures.",
    ),
    10082: (
        "Setting max_ack_pending requires an ack policy other than none",
        "Remove max_ack_pending, or use --ack explicit.",
    ),
    10083: ("The heartbeat interval must be at least 100 ms", "Use --heartbeat 100ms or more."),
    10084: (
        "{Place} is a work queue, so its pull consumers must acknowledge each message",
        "Create the consumer with --ack explicit.",
    ),
    10085: ("A pull consumer needs a name", "Specify a name."),
    10086: (
        "A pull consumer cannot have a rate limit",
        "Remove the rate limit, or create a push consumer with --target.",
    ),
    10087: (
        "The limit on waiting pull requests must be positive",
        "Omit max_waiting, or use a positive number.",
    ),
    10088: (
        "For a pull consumer, the heartbeat is set on each pull request and not on the consumer",
        "Omit --heartbeat, or create a push consumer: --target deliver.here",
    ),
    10089: (
        "Flow control applies only to push consumers, because a pulling client sets its own pace",
        "Omit --flow-control, or create a push consumer: --target deliver.here",
    ),
    10090: ("A direct consumer (the kind that mirrors use) needs a delivery subject", "Add deliver_subject."),
    10091: (
        "A direct consumer (the kind that mirrors use) cannot have a durable name",
        "Remove durable_name.",
    ),
    10092: (
        "A direct consumer (the kind that mirrors use) cannot be created through a mapped subject",
        "Send the request to the stream directly.",
    ),
    10093: (
        "The filter {filters} does not match any subject of {place}",
        "Check its subjects: %js stream info {stream}",
    ),
    10094: (
        "The consumer's start position is invalid: {said}",
        "A start sequence or start time requires the matching deliver policy.",
    ),
    10095: ("The sampling rate is invalid: {said}", "Specify a percentage: --sample 50"),
    10096: ("{Place} is not usable", "See %natslab log for the reason."),
    10097: ("The headers are larger than 64 kB", "Move the data into the payload."),
    10098: (
        "{Place} is a work queue, so each message must be acknowledged",
        "Create the consumer with --ack explicit.",
    ),
    10099: (
        "{Place} is a work queue, so each message goes to only one consumer, and it already has an "
        "unfiltered consumer",
        "Share that consumer, or give the consumers filters that do not overlap: --filter orders.eu.>",
    ),
    10100: (
        "{Place} is a work queue, so each message goes to only one consumer, and another consumer's "
        "filter overlaps with the filter {filters}",
        "Share that consumer, or choose a filter that does not overlap.",
    ),
    10101: (
        "{Place} is a work queue, so its consumers must start from the first message",
        "Use --deliver all.",
    ),
    10102: ("The consumer name is too long: {said}", "Choose a shorter name."),
    10103: ("A consumer name cannot contain dots, wildcards or spaces", "Use letters, digits, - and _."),
    10104: (
        "The server cannot store the state of consumer {consumer}: {said}",
        "Its disk may be full. See %natslab log for the reason.",
    ),
    10105: (
        "Consumer {consumer} on {place} is still in use",
        "Choose another name, or stop the client that is using it.",
    ),
    10106: ("Consumer {consumer} already exists with a different configuration", "Choose another name."),
    10107: ("The description is too long: {said}", "Shorten the description."),
    10108: ("Flow control needs a heartbeat", "Add --heartbeat 1s"),
    10109: (
        "{Place} is sealed and can never be modified",
        "You can only read it or delete it entirely.",
    ),
    10110: (
        "{Place} cannot be purged: {said}",
        "When deny_purge is set, messages are removed only by age and other limits.",
    ),
    10111: (
        "The rollup on {place} failed: {said}",
        "The stream must have --allow-rollup set and deny_purge unset.",
    ),
    10112: ("The delivery subject is not a valid subject", "Use a literal subject: --target deliver.here"),
    10113: ("This account requires every stream to have a size limit", "Add --max-bytes 10MB"),
    10114: (
        "The maximum batch size of a pull request cannot be negative",
        "Use a positive number for max_batch.",
    ),
    10115: ("The maximum expiry of a pull request must be at least 1 ms", "Use a longer max_expires."),
    10116: (
        "The backoff has more steps than there are delivery attempts",
        "Raise --max-deliver, or use fewer steps.",
    ),
    10117: (
        "{Place} has too many subjects to list",
        "List a subset of them: %js stream subjects {stream} 'orders.eu.>'",
    ),
    10118: ("{Place} is offline", "Its servers must be up. Check with %natslab status."),
    10119: ("Consumer {consumer} is offline", "Its servers must be up. Check with %natslab status."),
    10120: (
        "The account has no JetStream limits that apply to {replicas} replicas",
        "Use a different number of replicas.",
    ),
    10121: ("The limit on unacknowledged messages is too high: {said}", "Use a smaller max_ack_pending."),
    10122: ("{Place} would exceed the account's maximum stream size", "Use a smaller max_bytes."),
    10123: (
        "A stream cannot be moved and scaled in the same update",
        "Change the placement and the replica count in separate steps.",
    ),
    10124: (
        "{Place} is already being moved to other servers",
        "Wait for the move to finish: %js stream info {stream}",
    ),
    10125: ("The maximum batch size of a pull request is too high: {said}", "Use a smaller max_batch."),
    10126: (
        "The consumer cannot have more replicas than {place}",
        "Omit --replicas to use the same number as the stream.",
    ),
    10127: ("A consumer name cannot contain / or \\", "Use letters, digits, - and _."),
    10128: ("A stream name cannot contain / or \\", "Use letters, digits, - and _."),
    10129: ("{Place} has no change in progress, so there is nothing to cancel", _UNCHANGED_HINT),
    10130: (
        "{Place} already exists, and a backup cannot be restored over an existing stream",
        "Delete it first: %js stream rm {stream} -f",
    ),
    10131: (
        "The filter in the request subject does not match the one in the configuration",
        "Use the same filter in both places.",
    ),
    10132: ("The consumer's name and durable name differ", "Remove either name or durable_name."),
    10133: ("The number of replicas cannot be negative", "Use --replicas 1."),
    10134: (
        "{Place} uses interest retention, so its consumers must have the same number of replicas as the "
        "stream",
        "Omit --replicas.",
    ),
    10135: ("The metadata is too large: {said}", "Reduce the size of the metadata."),
    10136: ("Both filter_subject and filter_subjects are set", "Use only one of them."),
    10137: (
        "A consumer with multiple filters cannot have a filter in the request subject",
        "Use filter_subjects.",
    ),
    10138: (
        "The filters {filters} overlap, but a message may match only one filter",
        "Remove the filter that is covered by the other.",
    ),
    10139: ("One of the filters is empty", "Remove the empty filter."),
    10140: ("The same source is listed twice", "Remove one entry, or give each its own filter."),
    10141: ("A source has an invalid stream name", "Use letters, digits, - and _."),
    10142: ("The mirror has an invalid origin stream name", "Use letters, digits, - and _."),
    10143: (
        "A mirror keeps the sequence numbers of its origin, so it cannot set its own first sequence",
        "Remove first_seq.",
    ),
    10144: (
        "A source cannot have both a filter and subject transforms",
        "Use only subject_transforms, whose src acts as the filter.",
    ),
    10145: ("The filter of a source is not a valid subject: {said}", "Use a subject such as orders.eu.>"),
    10146: (
        "The subject transform of a source is invalid: {said}",
        "For example, transform orders.* to archive.{{wildcard(1)}}",
    ),
    10147: ("The filters of a source overlap", "Remove the filter that is covered by the other."),
    10148: (
        "{Place} already has a consumer {consumer} with a different configuration",
        "Choose another name, or edit the existing consumer: %js consumer edit {stream} {consumer}",
    ),
    10149: ("{Place} has no consumer {consumer}", "Create it: %js consumer add {stream} {consumer}"),
    10150: (
        "A mirror cannot have both a filter and subject transforms",
        "Use only subject_transforms, whose src acts as the filter.",
    ),
    10151: ("The mirror's filter is not a valid subject: {said}", "Use a subject such as orders.eu.>"),
    10152: ("The mirror's filters overlap", "Remove the filter that is covered by the other."),
    10153: ("The consumer's inactive threshold is too long: {said}", "Use a smaller inactive_threshold."),
    10154: (
        "The mirror's subject transform is invalid: {said}",
        "For example, transform orders.* to archive.{{wildcard(1)}}",
    ),
    10155: (
        "The source of the subject transform is not a valid subject: {said}",
        "Use a subject such as orders.*",
    ),
    10156: (
        "The destination of the subject transform is invalid: {said}",
        "For example, transform orders.* to shop.{{wildcard(1)}}",
    ),
    10157: (
        "The server would have had to adjust the configuration, which pedantic mode forbids: {said}",
        _UNCHANGED_HINT,
    ),
    10158: (
        "A message with the same Nats-Msg-Id is currently being stored",
        "Wait a moment and publish the message again.",
    ),
    10159: ("A priority policy needs a priority group", "Specify one: --pinned-groups jobs"),
    10160: (
        "Consumer {consumer} has no such priority group",
        "Check its groups: %js consumer info {stream} {consumer}",
    ),
    10161: ("A priority group name is empty", "Specify a name."),
    10162: (
        "A priority group name contains an invalid character or is longer than 16 characters",
        "Use letters, digits, - and _.",
    ),
    10163: (
        "The last sequence number for the subject is not known yet",
        "Wait a moment and publish the message again.",
    ),
    10164: (
        "The last sequence number does not match the expected one",
        "Read the latest message, then publish again with its sequence number as the expected sequence.",
    ),
    10165: (
        "The message TTL is invalid",
        "Use a duration in whole seconds, such as 10s or 1h, or the value never.",
    ),
    10166: (
        "The message has a TTL, but the stream does not allow per-message TTLs",
        "Allow them: %js stream edit NAME --allow-msg-ttl",
    ),
    10167: ("JetStream is receiving more requests than it can handle", "Wait a moment and try again."),
    10168: (
        "The message increments a counter, but the stream does not allow counters",
        "Create a stream with --allow-counter.",
    ),
    10169: ("A message for a counter must specify the increment", "Add the header Nats-Incr:+1"),
    10170: (
        "A message for a counter must not have a payload",
        "Remove the payload. The increment goes in the Nats-Incr header.",
    ),
    10171: ("The increment is not a valid number", "Use an integer: Nats-Incr:+1"),
    10172: (
        "The counter's last message does not contain a valid count",
        "Delete that message: %js stream rmm NAME SEQUENCE -f",
    ),
    10173: ("A mirror cannot have counters enabled", "Remove allow_msg_counter."),
    10174: ("The stream does not allow atomic batches", "Allow them: %js stream edit NAME --allow-batch"),
    10175: (
        "A message in the atomic batch has no batch sequence number",
        "Number the messages from 1 in the Nats-Batch-Sequence header.",
    ),
    10176: (
        "The atomic batch had a gap or timed out, so none of its messages were stored",
        "Send the whole batch again.",
    ),
    10177: ("A header is not supported in an atomic batch: {said}", "Remove that header."),
    10178: (
        "Priority groups apply only to pull consumers",
        "Remove either the groups or the delivery subject.",
    ),
    10179: ("The batch ID is empty or longer than 64 characters", "Use an ID of 1 to 64 characters."),
    10180: (
        "The stream has not reached the requested minimum sequence number yet",
        "Wait a moment and try again.",
    ),
    10181: ("The ack policy is invalid", "Use none, all or explicit."),
    10182: ("The replay policy is invalid", "Use instant or original."),
    10183: ("The ack wait cannot be negative", "Use a positive duration, for example --wait 30s"),
    10184: ("A backoff delay cannot be negative", "Use positive delays, for example --backoff linear"),
    10185: (
        "The request requires a higher JetStream API level than this server supports",
        "Remove the Nats-Required-Api-Level header, or use a newer server.",
    ),
    10186: ("A mirror cannot schedule messages", "Remove allow_msg_schedules."),
    10187: (
        "A stream with sources cannot schedule messages",
        "Remove either allow_msg_schedules or the sources.",
    ),
    10188: (
        "The stream does not allow message schedules",
        "Allow them: %js stream edit NAME --allow-schedules",
    ),
    10189: (
        "The schedule is invalid",
        "Use an interval such as @every 5s, @at followed by a time, or six cron fields.",
    ),
    10190: (
        "The schedule's target is not a subject of the same stream",
        "Use a subject that the stream captures.",
    ),
    10191: ("The TTL of the scheduled message is invalid", "The stream must allow TTLs: --allow-msg-ttl"),
    10192: ("The schedule's rollup header is invalid", "Remove the Nats-Rollup header."),
    10193: (
        "The message specifies a subject to check but no expected sequence number",
        "Add the expected sequence number.",
    ),
    10194: ("{Place} is offline: {said}", "Its servers must be up and running a recent enough version."),
    10195: (
        "Consumer {consumer} is offline: {said}",
        "Its servers must be up and running a recent enough version.",
    ),
    10196: ("Priority groups need a priority policy", "Use --pinned-groups or --overflow-groups."),
    10197: (
        "A pinned TTL requires the pinned_client priority policy",
        "Use --pinned-groups, or remove the pinned TTL.",
    ),
    10198: ("A mirror cannot accept atomic batches", "Remove allow_atomic."),
    10199: ("The atomic batch is too large: {said}", "Send smaller batches."),
    10200: (
        "The batch commit is invalid",
        "The last message of the batch must have the header Nats-Batch-Commit:1",
    ),
    10201: (
        "The batch contains a Nats-Msg-Id that is repeated or already stored",
        "Use new, unique message IDs.",
    ),
    10202: ("Another server is currently joining or leaving the cluster", "Wait a moment and try again."),
    10203: ("The schedule's source is not a literal subject", "Use a subject without wildcards."),
    10204: (
        "The consumer cannot be reset to that sequence number: {said}",
        "Use a sequence number that its deliver policy allows.",
    ),
    10205: ("The stream does not allow fast batches", "Allow them: %js stream edit NAME --allow-fast"),
    10206: (
        "A message in the fast batch has an invalid reply subject",
        "Publish with a client that supports fast batches.",
    ),
    10207: ("The fast batch ID is longer than 64 characters", "Use a shorter ID."),
    10208: (
        "The fast batch is unknown because it has ended or its first message is missing",
        "Start a new batch with sequence number 1.",
    ),
    10209: ("A mirror cannot accept fast batches", "Remove allow_batched."),
    10210: ("Too many atomic batches are in progress", "Commit one first."),
    10211: ("Too many fast batches are in progress", "Finish one first."),
    10212: (
        "The message would stop a schedule but does not specify which one",
        "Set Nats-Scheduler to the subject of the schedule.",
    ),
    10213: ("The mirror's consumer configuration is invalid", "It needs a name and a delivery subject."),
    10214: (
        "The consumer that the mirror reads from has the wrong ack policy",
        "Create it with --ack flow_control.",
    ),
    10215: ("The consumer configuration of a source is invalid", "It needs a name and a delivery subject."),
    10216: (
        "Two sources of {place} read from the same consumer",
        "Give each source its own consumer.",
    ),
    10217: (
        "The consumer that a source reads from has the wrong ack policy",
        "Create it with --ack flow_control.",
    ),
    10218: (
        "The ack policy flow_control applies only to push consumers",
        "Add a delivery subject: --target SUBJECT",
    ),
    10219: (
        "The ack policy flow_control requires flow control to be enabled",
        "Add --flow-control and --heartbeat 5s.",
    ),
    10220: ("The ack policy flow_control requires a max_ack_pending limit", "Add --max-pending 1000"),
    10221: (
        "The ack policy flow_control does not support an ack wait or a backoff",
        "Omit --wait and --backoff.",
    ),
    10222: (
        "The ack policy flow_control does not support a limit on delivery attempts",
        "Omit --max-deliver.",
    ),
    10223: ("The time zone is unknown", "Use a name such as Europe/Berlin."),
    10224: ("The cluster rescue failed: {said}", _UNCHANGED_HINT),
    10225: (
        "Consumer {consumer} belongs to an earlier stream with the same name: {said}",
        "Create the consumer again.",
    ),
    10226: ("{Place} already has a change in progress", "Wait for it to finish: %js stream info {stream}"),
    10227: (
        "A published message cannot claim to be sourced from another stream",
        "Remove the Nats-Stream-Source header.",
    ),
}


def explain(code: int, subject: str, body: dict[str, Any], description: str) -> tuple[str, str]:
    """Return (problem, hint) sentences for a JetStream error.

    Parameters
    ----------
    code: the server's error code (errors.json), such as 10065; 0 if it gave none.
    subject: the API request's subject without its prefix, such as STREAM.CREATE.ORDERS; or a publish's.
    body: the API request's body.
    description: the server's own message.
    """
    text = " ".join(description.split()).rstrip(".")
    if code not in MEANINGS:
        suffix = f" (error {code})" if code else ""
        return f"JetStream rejected the request: {text}{suffix}.", _UNCHANGED_HINT
    problem, hint = MEANINGS[code]
    names = _placeholders(subject, body) | {"said": text}
    for pattern, specific in _BY_DESCRIPTION.get(code, ()):
        if (match := pattern.search(text)) is not None:
            problem, hint = specific
            names |= match.groupdict()
    return f"{_fill(problem, names)} (error {code}).", _format_hint(hint, names)


#: A command in a hint: its words, its placeholders for untrusted names, and its flags.
_COMMAND = re.compile(r"(%js [a-z-]+ [a-z-]+)((?: \{(?:stream|consumer)\})+)((?: --?[a-z-]+(?: \w+)?)*)")


def _format_hint(text: str, names: Mapping[str, str]) -> str:
    """Return a hint with its placeholders filled from `names`, quoted where they are command arguments."""
    subject = {"subject": quoted(names["subject"])}
    return _fill(_COMMAND.sub(partial(_format_command, names), text), {**names, **subject})


def _format_command(names: Mapping[str, str], match: re.Match[str]) -> str:
    """Return a matched `%js` command with its placeholders replaced by safely quoted `names`."""
    return command(match[1], *(names[key] for key in re.findall(r"\w+", match[2])), flags=match[3].strip())


#: Codes with several causes, which only the server's description distinguishes.
_BY_DESCRIPTION: dict[int, list[tuple[re.Pattern[str], tuple[str, str]]]] = {
    10005: [
        # The server lists every reason; the last match decides, so the most specific ones come last.
        *(
            (re.compile(reason), ("{Place} cannot be placed on any server: {said}", hint))
            for reason, hint in {
                "peer offline": "Start the servers that are down, or use fewer replicas.",
                "miscellaneous issue": (
                    "A server may have reached max_ha_assets. Delete a replicated stream or consumer, "
                    "or raise that limit."
                ),
                "exclude tag set": (
                    "Servers with the tag !jetstream do not host streams. Remove the tag from a server."
                ),
                "server tag not unique": (
                    "unique_tag requires a different tag value for each replica. Tag more servers, or "
                    "use fewer replicas."
                ),
                "insufficient storage": (
                    "Lower --max-bytes, delete streams that reserve space, or raise the servers' "
                    "max_mem or max_file. Check their usage with %nats server report jetstream"
                ),
            }.items()
        ),
        (
            re.compile(r'preferred server "(?P<server>[^"]*)" not known'),
            (
                "{server} cannot become the leader of {group} because it is not a member",
                "List the servers with %natslab status.",
            ),
        ),
        (
            re.compile(r'preferred server "(?P<server>[^"]*)" is already leader'),
            ("{server} is already the leader of {group}", "Specify another server, or omit the server."),
        ),
        (
            re.compile("no replacement peer connected"),
            (
                "No other server can become the leader of {group} because no connected server matches the "
                "requested placement",
                "Omit the cluster and the tags, or check which servers are up with %natslab status.",
            ),
        ),
    ]
}

#: Replacements for problems that would say too little without the server's description.
_GENERIC_PROBLEMS = {
    10012: "The consumer cannot be created as requested; the server's error names the field",
    10049: "The stream cannot be created as requested; the server's error names the field",
    10051: "The operation on the stream failed; the server's error gives the reason",
    10052: "The stream configuration is invalid; the server's error names the field",
    10053: "The stream has reached one of its limits; the server's error names the limit",
    10069: "The stream cannot be updated as requested; the server's error names the field",
    10077: (
        "The stream did not store the message. Either it is full (max_msgs, max_bytes or "
        "max_msgs_per_subject) and discards new messages, or the write failed"
    ),
    10157: "The server would have had to adjust the configuration, which pedantic mode forbids",
}
#: The placeholder for the server's description.
_DESCRIPTION_SLOT = re.compile(r":? ?\{said\}")


def look_up(code: int) -> tuple[str, str] | None:
    """Return generic (problem, hint) sentences for an error code; None if the code is unknown."""
    if code not in MEANINGS:
        return None
    problem, hint = (
        _DESCRIPTION_SLOT.sub("", text)
        for text in (_GENERIC_PROBLEMS.get(code, MEANINGS[code][0]), MEANINGS[code][1])
    )
    names = _placeholders("", {})
    return f"{_fill(problem, names)}.", _fill(hint, names)


#: The number of tokens before the stream's name in an API subject, where it is not 2.
_STREAM_POSITION = {
    ("STREAM", "MSG"): 3, ("CONSUMER", "MSG"): 3, ("CONSUMER", "DURABLE"): 3, ("CONSUMER", "LEADER"): 3,
    ("STREAM", "LEADER"): 3, ("STREAM", "PEER"): 3,
}  # fmt: skip


def parse_api_subject(subject: str) -> tuple[str, str]:
    """Return the (stream, consumer) names in an API subject without its prefix; "" for a missing one."""
    tokens = subject.split(".")
    if tokens[0] not in ("STREAM", "CONSUMER", "DIRECT"):
        return "", ""
    index = _STREAM_POSITION.get((tokens[0], tokens[1] if len(tokens) > 1 else ""), 2)
    stream = tokens[index] if len(tokens) > index else ""
    return stream, tokens[index + 1] if tokens[0] == "CONSUMER" and len(tokens) > index + 1 else ""


def _placeholders(subject: str, body: Mapping[str, Any]) -> dict[str, str]:
    """Return the value of each placeholder in MEANINGS for a request, with generic words for missing ones."""
    config: Mapping[str, Any] = body.get("config") or body
    stream, consumer = parse_api_subject(subject)
    if subject.startswith("CONSUMER."):
        consumer = consumer or str(config.get("durable_name") or config.get("name") or "")
    published = "" if subject.startswith(("STREAM.", "CONSUMER.", "DIRECT.")) else subject
    kind, name, command_group = "stream", stream, "stream"
    for prefix, word, verb in (("KV_", "bucket", "kv"), ("OBJ_", "object store", "object")):
        if stream.startswith(prefix):
            kind, name, command_group = word, stream.removeprefix(prefix), verb
    place = f"{kind} {name}" if stream else "the stream"
    group = "the meta group" if subject.startswith("META.") else place
    if consumer:
        group = f"consumer {stream} > {consumer}"
    subjects = config.get("subjects") or []
    filters = config.get("filter_subjects") or [config.get("filter_subject") or ""]
    return {
        "place": place,
        "such": place if stream else "such stream",
        "group": group,
        "Group": group[0].upper() + group[1:],
        "Place": place[0].upper() + place[1:],
        "stream": stream or "NAME",
        "things": command_group,
        "name": str(config.get("name", "another")),
        "consumer": consumer or "NAME",
        "subject": published or (str(subjects[0]) if subjects else "SUBJECT"),
        "subjects": " or ".join(map(str, subjects)) or "these subjects",
        "filters": " and ".join(str(f) for f in filters if f) or "in the request",
        "replicas": str(config.get("num_replicas") or "that many"),
        "seq": str(body.get("seq") or "with that sequence number"),
    }


def _fill(text: str, names: Mapping[str, str]) -> str:
    """Return `text` with each `{name}` replaced from `names`; unknown ones are left as they are."""
    # Not str.format: mapping functions like {{wildcard(1)}} stay as they are.
    return re.sub(r"\{(\w+)\}", lambda match: names.get(match[1], match[0]), text)
