"""The sentences and causes for core NATS."""

from natslab.tape.observations.texts.kinds import DAMAGE, DETAIL, NOTABLE, ROUTINE, SURPRISE, Kind

KINDS = {
    "subscribed": Kind(ROUTINE, "{Who} subscribed to {subjects}[ in queue group {detail}][ on {evidence}]."),
    "unsubscribed": Kind(DETAIL, "{Who} unsubscribed from {subjects}."),
    "published": Kind(ROUTINE, "{Who} published {content} to {subjects}."),
    "requested": Kind(ROUTINE, "{Who} sent {requests} to {subjects}[: {payloads}]."),
    "received": Kind(ROUTINE, "{Shares} received {content} on {subjects}."),
    "replied": Kind(ROUTINE, "{Shares} replied[ to {others}][ {times}][: {payloads}]."),
    "not delivered": Kind(SURPRISE, "No subscriber got {content} from {who} on {subjects}."),
    "no responders": Kind(SURPRISE, "{Who} got “no responders” for {subjects}[ {times}]."),
    "timeout": Kind(SURPRISE, "{Requests} from {who} to {subjects} timed out[ after {detail}]."),
    "late reply": Kind(SURPRISE, "{Who} replied[ {times}] after the request from {others} had timed out."),
    "error reply": Kind(SURPRISE, "{Requests} from {who} to {subjects} failed."),
    "never read": Kind(DAMAGE, "{Who} lost {content} published to {subjects}."),
    "unhandled": Kind(DAMAGE, "{Who} discarded {amount} on {subjects} unhandled."),
    "draining": Kind(NOTABLE, "{Who} called drain()[ with {amount} pending]."),
    "mapped": Kind(NOTABLE, "The server began to map {subjects} to {detail}."),
    "instance started": Kind(ROUTINE, "{Who} started serving {detail}."),
    "instance stopped": Kind(ROUTINE, "{Who} stopped serving {detail}."),
}

CAUSES = {
    "no reply": "{Others} received {it}[ by subscribing to {evidence}], but no reply arrived in time.",
    "several responders": "Responders that share no queue group all get the request.",
    "discovery": "Every instance of a service subscribes to $SRV without a queue group.",
    "one member": "Each request goes to one member of queue group {evidence}.",
    "few replies": "Only {evidence} arrived in time.",
    "no subscriber": "No matching subscription was known to the server at that moment.",
    "no stream": "No available stream or subscriber was listening to that subject.",
    "batch": "An atomic batch is stored only when it is committed.",
    "captured": "Stream {evidence} stores that subject, so it answers with a PubAck.",
    "subscriber gone": "{Others} had subscribed, but had stopped listening, and core NATS stores nothing.",
    "invalid subject": "A subject with an empty token is invalid, and matches no subscription.",
    "not kept": "Core NATS keeps nothing for later subscribers.",
    "to frozen": "{evidence} was frozen, so {they} waited unread.",
    "buffered": "Without a connection, the client kept {it} in its reconnect buffer.",
    "killed frozen": "{evidence} was killed before it read {it}, and core NATS does not resend.",
    "not drained": "The subscription ended without a drain while {they} waited in the client.",
    "drain": "A drain unsubscribes, lets the handlers finish, and only then closes.",
    "remainder": "It drops the other {evidence}.",
    "renamed": "A mapping or an import had changed the subject.",
    "imported": "Its account imports {evidence}.",
}
