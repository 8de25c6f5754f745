"""The sentences and causes for core NATS."""

from natslab.tape.observations.kinds import DETAIL, ROUTINE, SURPRISE, Kind

KINDS = {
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
}

CAUSES = {
    "no reply": "{Others} received {it}, but no reply arrived in time.",
    "few replies": "Only {evidence} arrived in time.",
    "no subscriber": "No matching subscription was known to the server at that moment.",
    "no stream": "No available stream or subscriber was listening to that subject.",
    "batch": "An atomic batch is stored only when it is committed.",
    "captured": "Stream {evidence} stores that subject, so it answers with a PubAck.",
    "subscriber gone": "{Others} had subscribed, but was no longer listening, and core NATS stores nothing.",
    "not kept": "Core NATS keeps nothing for later subscribers.",
}
