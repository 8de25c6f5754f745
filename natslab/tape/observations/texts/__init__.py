"""The texts of observations and their causes. `Observation` fills in the fields."""

from natslab.tape.observations.texts import cluster, core, jetstream

KINDS = cluster.KINDS | core.KINDS | jetstream.KINDS

#: The cause's sentence for each `Observation.reason`.
CAUSES = {
    "": "",
    "stated": "{evidence}.",
    "settings": "Settings: {evidence}.",
    "error": "The error was “{evidence}”.",
    **cluster.CAUSES,
    **core.CAUSES,
    **jetstream.CAUSES,
}
