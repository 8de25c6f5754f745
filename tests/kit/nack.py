"""NACK resources for tests."""

from __future__ import annotations

import json
from typing import Any


def resource(kind: str, **spec: Any) -> dict[str, Any]:
    """Return a NACK resource of this kind."""
    return {"apiVersion": "jetstream.nats.io/v1beta2", "kind": kind, "metadata": {"name": "r"}, "spec": spec}


def resources(*documents: dict[str, Any]) -> str:
    """Return the documents as one YAML text."""
    return "".join(f"---\n{json.dumps(document)}\n" for document in documents)


#: Resources that use nearly every field, including those that the server completes or rewrites.
EVERY_FIELD = resources(
    resource("Stream", name="COPY", storage="file",
             mirror={"name": "FULL", "optStartTime": "2026-01-31T12:00:00.50+02:00"}),
    resource("Stream", name="FULL", description="no: 'yes'", subjects=["full.>"], storage="file",
             maxAge="168h1ns", maxBytes=10**6, maxMsgs=100, maxMsgSize=1000, maxMsgsPerSubject=5,
             maxConsumers=9, discard="new", discardPerSubject=True, duplicateWindow="1.5m", compression="s2",
             firstSequence=7, subjectTransform={"source": "full.>", "dest": "kept.>"}, allowDirect=True,
             republish={"destination": "again.>"}, subjectDeleteMarkerTtl="2s", denyDelete=True,
             consumerLimits={"maxAckPending": 50, "inactiveThreshold": "1h"}, allowAtomicPublish=True,
             metadata={"version": "1.10"}),
    resource("Stream", name="MERGED", storage="memory", retention="interest", sources=[
        {"name": "FULL", "subjectTransforms": [{"source": "kept.>", "dest": "merged.>"}]},
        {"name": "FAR", "optStartSeq": 3, "filterSubject": "far.a", "externalApiPrefix": "$JS.far.API"}]),
    resource("Stream", name="TIMED", storage="file", allowMsgSchedules=True, persistMode="async"),
    resource("Stream", name="COUNTS", storage="file", allowMsgCounter=True, noAck=True, denyPurge=True),
    resource("Consumer", streamName="FULL", durableName="pull", ackPolicy="explicit", maxDeliver=4,
             backoff=["5s", "2m"], filterSubjects=["kept.a", "kept.b"], deliverPolicy="lastPerSubject",
             maxWaiting=3, maxRequestBatch=10, maxRequestExpires="5s", maxRequestMaxBytes=999,
             priorityPolicy="pinned_client", priorityGroups=["jobs"], pinnedTtl="1m", memStorage=True,
             sampleFreq="50", replicas=1, metadata={"team": "shop"}),
    resource("Consumer", streamName="FULL", durableName="push", ackPolicy="all", ackWait="1m",
             deliverSubject="out", deliverGroup="workers", flowControl=True, heartbeatInterval="5s",
             rateLimitBps=8000, headersOnly=True, replayPolicy="original", filterSubjects=["kept.a"],
             deliverPolicy="byStartTime", optStartTime="2026-01-31T12:00:00+02:00",
             pauseUntil="2090-01-01T00:00:00+01:00"),
    resource("Consumer", streamName="TIMED", durableName="plain", deliverPolicy="byStartSequence",
             optStartSeq=2),
    resource("KeyValue", bucket="prices", history=5, ttl="1m", maxValueSize=100, maxBytes=10**6,
             limitMarkerTtl=10**9, compression=True, republish={"destination": "changed.>"}),
    resource("KeyValue", bucket="mirrored", mirror={"name": "prices"}),
    resource("KeyValue", bucket="sourced", storage="memory", sources=[{"name": "prices"}]),
    resource("ObjectStore", bucket="invoices", ttl="24h", description="PDF", metadata={"a": "b"}),
)  # fmt: skip
