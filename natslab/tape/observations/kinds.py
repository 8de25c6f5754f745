"""The kinds of observation and their causes, with their texts. `Observation` fills in the fields."""

from __future__ import annotations

from enum import IntEnum
from typing import NamedTuple


class Significance(IntEnum):
    """How much an observation matters to the story of a run."""

    DETAIL = 0
    ROUTINE = 1
    NOTABLE = 2
    CHANGE = 3  # of a setting, or by an operator; from here on it can be a headline
    FAULT = 4
    SURPRISE = 5  # something was refused, withheld or repeated
    DAMAGE = 6  # something was lost or done twice


DETAIL, ROUTINE, NOTABLE, CHANGE, FAULT, SURPRISE, DAMAGE = Significance


class Kind(NamedTuple):
    """The usual significance of a kind, and its sentence. Text in [brackets] needs all its fields."""

    significance: Significance
    sentence: str


KINDS = {
    # servers and links
    "server started": Kind(NOTABLE, "{Servers} started[ in cluster {detail}]."),
    "server removed": Kind(CHANGE, "{Servers} {was} removed."),
    "linked": Kind(ROUTINE, "The {detail} {links} connected."),
    "meta leader": Kind(NOTABLE, "{Who} {was} elected leader of JetStream’s meta group."),
    "command": Kind(NOTABLE, "You ran “{detail}”."),
    "server down": Kind(FAULT, "{Servers} {was} {detail}."),
    "server frozen": Kind(FAULT, "{Servers} {was} frozen."),
    "lame duck": Kind(FAULT, "{Servers} entered lame duck mode."),
    "server back": Kind(NOTABLE, "{Servers} {detail}."),
    "link fault": Kind(FAULT, "The {links} {was} {detail}."),
    "link healed": Kind(NOTABLE, "The {links} {was} healed."),
    "new leader": Kind(NOTABLE, "{Who} became the leader of {stream}."),
    "quorum lost": Kind(FAULT, "{Asset} lost its quorum[ on {who}]."),
    # clients
    "connected": Kind(ROUTINE, "{Who} connected[ to {others}]."),
    "left": Kind(ROUTINE, "{Who} disconnected."),
    "reconnected": Kind(NOTABLE, "{Who} reconnected[ to {others}]."),
    "killed": Kind(FAULT, "{Who} {was} killed[ while holding {messages}]."),
    "frozen": Kind(FAULT, "{Who} {was} frozen[ while holding {messages}]."),
    "exited": Kind(FAULT, "{Who} exited[ with {detail}][ while holding {messages}]."),
    "disconnected": Kind(NOTABLE, "{Who} lost the connection[ to {detail}][ while holding {messages}]."),
    "closed": Kind(FAULT, "{Who} disconnected while holding {messages}."),
    "back": Kind(NOTABLE, "{Who} {detail}."),
    "fault": Kind(FAULT, "A fault struck {who}: {detail}."),
    "denied": Kind(SURPRISE, "{Who} {was} not permitted to {detail} to {subjects}."),
    "dropped": Kind(DAMAGE, "{Who} dropped {amount}."),
    # core NATS
    "subscribed": Kind(ROUTINE, "{Who} subscribed to {subjects}[ in queue group {detail}]."),
    "unsubscribed": Kind(DETAIL, "{Who} unsubscribed from {subjects}."),
    "published": Kind(ROUTINE, "{Who} published {content} to {subjects}."),
    "requested": Kind(ROUTINE, "{Who} sent {requests} to {subjects}[: {payloads}]."),
    "received": Kind(ROUTINE, "{Shares} received {content} on {subjects}."),
    "replied": Kind(ROUTINE, "{Who} replied[ to {others}][ {times}][: {payloads}]."),
    "not delivered": Kind(SURPRISE, "No subscriber got {content} from {who} on {subjects}."),
    "no responders": Kind(SURPRISE, "{Who} got “no responders” for {subjects}[ {times}]."),
    "timeout": Kind(SURPRISE, "{Requests} from {who} to {subjects} timed out[ after {detail}]."),
    "late reply": Kind(SURPRISE, "{Who} replied[ {times}] after the request from {others} had timed out."),
    "error reply": Kind(SURPRISE, "{Requests} from {who} to {subjects} failed."),
    # streams and consumers
    "created": Kind(NOTABLE, "{Asset} was created[ by {named}]."),
    "found": Kind(NOTABLE, "{Asset} appeared, with {amount}."),
    "settings changed": Kind(CHANGE, "{Asset} was updated[ by {named}] ({detail})."),
    "deleted": Kind(NOTABLE, "{Asset} was deleted[ by {named}][, with {amount}]."),
    "gone": Kind(NOTABLE, "{Asset} disappeared[, with {amount}]."),
    "backed up": Kind(NOTABLE, "{Asset} was backed up[, with {amount}]."),
    "restored": Kind(CHANGE, "{Asset} was restored from a backup[, without {messages}]."),
    "request failed": Kind(SURPRISE, "{Who} could not {detail} {asset}."),
    "stored": Kind(ROUTINE, "{stream} stored {messages}[ from {named}][ on {subjects}][: {payloads}]."),
    "copied": Kind(ROUTINE, "{stream} stored {messages}, copied from {detail}[: {payloads}]."),
    "written": Kind(ROUTINE, "{Who} [{detail} ]set {keys}[ to {payloads}] ({messages})."),
    "key removed": Kind(NOTABLE, "{Who} {detail} {keys} ({messages})."),
    "read": Kind(ROUTINE, "{Who} read {keys} and got [{messages}|no value]."),
    "stale read": Kind(SURPRISE, "{Who} read {keys} and got the outdated {messages}."),
    "overwritten": Kind(DAMAGE, "{Who} overwrote a newer value of {keys}."),
    "marker": Kind(NOTABLE, "The server stored a marker for {subjects} as {messages}."),
    "duplicate": Kind(SURPRISE, "{stream} did not store {duplicates}[ of {messages}][ from {named}]."),
    "rejected": Kind(SURPRISE, "{Owner} rejected {content}[ from {named}][ for {subjects}]."),
    "removed": Kind(NOTABLE, "{stream} removed {messages}."),
    "lost": Kind(DAMAGE, "{stream} lost {messages}."),
    "paused": Kind(CHANGE, "{Asset} was paused."),
    "resumed": Kind(CHANGE, "{Asset} resumed after its pause."),
    "pinned": Kind(CHANGE, "{Asset} pinned {who}."),
    "unpinned": Kind(CHANGE, "{Asset} unpinned {who}."),
    "reset": Kind(CHANGE, "{Asset} was reset, to resume at {messages}."),
    # deliveries
    "delivered": Kind(ROUTINE, "{Consumer} delivered {messages}[ to {shares}]."),
    "redelivered": Kind(SURPRISE, "{Consumer} delivered {messages} again[, to {who}][ ({attempts})]."),
    "repeated": Kind(SURPRISE, "{Consumer} delivered {messages}[ to {who}], although already acked."),
    "at limit": Kind(NOTABLE, "{Consumer} reached max_ack_pending {detail}, so later messages had to wait."),
    "empty fetch": Kind(SURPRISE, "{Who} fetched from {consumer}[ {times}] and got nothing."),
    "acked": Kind(ROUTINE, "{Who} acked {messages}[ for {scope}]."),
    "handled": Kind(ROUTINE, "{Shares} received and acked {messages} from {consumer}."),
    "late ack": Kind(SURPRISE, "{Who} acked {messages} after the ack wait[ of {detail}] had ended."),
    "acked again": Kind(DAMAGE, "{Messages} {were} handled more than once[ ({attempts})]."),
    "not an ack": Kind(SURPRISE, "{Who} replied to a delivery[ with {payloads}], which is not an ack."),
    "nak": Kind(NOTABLE, "{Who} sent a nak for {messages}[, with a delay of {detail}]."),
    "in progress": Kind(NOTABLE, "{Who} reported {messages} as in progress[, {times}]."),
    "terminated": Kind(SURPRISE, "{Who} terminated {messages}[: “{detail}”]."),
    "ack wait expired": Kind(NOTABLE, "The ack wait[ of {detail}] ended for {messages}[, held by {who}]."),
    "max_deliver reached": Kind(DAMAGE, "{Consumer} stopped delivering {messages}."),
}

#: The cause's sentence for each `Observation.reason`.
CAUSES = {
    "": "",
    "stated": "{evidence}.",
    "settings": "Settings: {evidence}.",
    "error": "The error was “{evidence}”.",
    "silent": "Connections stay open, but get no response.",
    "unacked": "Without an ack, the server waits out the ack wait[ of {evidence}].",
    "no reply": "{Others} received {it}, but no reply arrived in time.",
    "few replies": "Only {evidence} arrived in time.",
    "no subscriber": "No matching subscription was known to the server at that moment.",
    "no stream": "No available stream or subscriber was listening to that subject.",
    "outage": "At that time, {evidence}.",
    "memory": "It was stored in memory, and its server restarted.",
    "inactive": "Its inactive_threshold was {evidence}, and no request to delete it was observed.",
    "old backup": "The backup ends at sequence {evidence}.",
    "same id": "The Nats-Msg-Id[ {payloads}] was already in the duplicate window[ of {evidence}].",
    "no id": "It repeats a publish whose PubAck was missed, and has no Nats-Msg-Id to deduplicate by.",
    "no pub ack": "The PubAck for its publish to {evidence} had not arrived.",
    "batch": "An atomic batch is stored only when it is committed.",
    "behind": "A newer revision was already stored[, and {evidence}].",
    "blind write": "The key had changed since it was read, and the write named no expected revision.",
    "old id": "The Nats-Msg-Id had been used before, but outside the duplicate window of {evidence}.",
    "headers": "Sent with {evidence}.",
    "same content": "It equals the last message before the fault, and has no Nats-Msg-Id to deduplicate by.",
    "captured": "Stream {evidence} stores that subject, so it answers with a PubAck.",
    "subscriber gone": "{Others} had subscribed, but was no longer listening, and core NATS stores nothing.",
    "not kept": "Core NATS keeps nothing for later subscribers.",
    # removals, as in `Drop.why`
    "max_msgs": "It was full at max_msgs[ {evidence}], so the oldest made room.",
    "max_bytes": "It was full at max_bytes[ {evidence}], so the oldest made room.",
    "max_msgs_per_subject": "Each subject keeps only its newest[ {evidence}] (max_msgs_per_subject).",
    "history": "Each key keeps only its newest[ {evidence}] (history).",
    "max_age": "{They} reached max_age[, which is {evidence}].",
    "bucket ttl": "{They} reached the bucket’s TTL[ of {evidence}].",
    "new limit": "{They} exceeded the new {evidence}.",
    "ttl": "The per-message TTL ran out.",
    "rollup": "A rollup replaced {it}.",
    "marker": "A marker replaced {it}.",
    "workqueue": "A work queue removes what is {evidence}.",
    "interest": "Every interested consumer had finished with {it}.",
    "no interest": "It has interest retention, and no consumer wanted {it}.",
    "consumer deleted": "The last consumer that needed {it} was deleted.",
    "deleted": "{They} {were} deleted[ by {others}].",
    "purged": "{They} {were} purged.",
    "lost": "{They} had been stored, but {were} missing after the outage.",
    # deliveries
    "nak": "[{Others}|A client] had sent a nak[ with a delay of {evidence}].",
    "expired": "The ack wait[ of {evidence}] ended without an ack[ from {others}].",
    "backoff": "No ack came[ from {others}] within the backoff of {evidence}.",
    "holder gone": "{Others} had gone without acking, and the ack wait[ of {evidence}] ended.",
    "holder frozen": "The ack wait[ of {evidence}] ended while {others} was frozen.",
    "skipped": "No ack had come[ from {others}], and natslab skipped the ack wait.",
    "ack too late": "The ack wait[ of {evidence}] had ended before the ack[ from {others}] arrived.",
    "ack lost": "[{Others}|A client] had sent an ack, but it had not taken effect.",
    "other consumer": "The acks went to consumer {evidence}; each consumer has its own position.",
    "new consumer": "It is a new consumer, which knows nothing of an earlier one’s acks.",
    "ephemeral": "Without a durable name it is a new consumer, which knows nothing of earlier acks.",
    "reset": "The reset made it forget its acks.",
    "delivered again": "By then {they} had been delivered again[, to {others}].",
    "slow ack": "The ack wait[ of {evidence}] ended before the first ack.[ The acks came from {everyone}.]",
    "ack all": "With ack policy all, that acks the earlier messages too.",
    "restarts wait": "That restarts the ack wait[ of {evidence}].",
    "final": "{They} will not be delivered again.",
    "max_deliver": "{They} reached max_deliver[, which is {evidence},] without an ack.",
    "only pinned": "Only the pinned client gets messages.",
    "paused": "The consumer was paused.",
    "max_ack_pending": "It was at max_ack_pending, with {evidence} unacked[, held by {others}].",
    "pinned": "It delivers only to the pinned client[, {others}].",
    "threshold": "The backlog was below the fetch’s {evidence}.",
    "all held": "Nothing new was pending, and [{others}|a client] still held {evidence}.",
    "abandoned": "{Others} had stopped, but still held {evidence}.",
    "nak delay": "Nothing new was pending, and the delay of a nak had not ended.",
    "nothing pending": "No message was pending for it.",
}
