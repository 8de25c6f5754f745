"""Why a message left a stream: the words for each reason."""

from __future__ import annotations

from natslab.tape.event import ABSENT, SKIPPED

#: Short labels, drawn beside a removed message.
SHORT_REASONS = {
    "max_age": "max_age",
    "max_msgs": "max_msgs",
    "max_bytes": "max_bytes",
    "max_msgs_per_subject": "subject limit",
    "ttl": "TTL expired",
    "rollup": "rollup",
    "acked": "acked",
    "terminated": "terminated",
    "no interest": "no consumer",
    "filter changed": "filter changed",
    "consumer deleted": "no consumer",
    "deleted": "deleted",
    "purged": "purged",
    "marker": "marker expired",
    "new max_msgs": "new limit",
    "new max_bytes": "new limit",
    "new max_msgs_per_subject": "new limit",
    "lost": "lost",
}
#: Phrases that complete "4 messages ...".
LONG_REASONS = {
    "max_age": "expired (max_age)",
    "max_msgs": "removed by max_msgs",
    "max_bytes": "removed by max_bytes",
    "max_msgs_per_subject": "removed by the per-subject limit",
    "ttl": "expired (TTL)",
    "rollup": "rolled up",
    "acked": "acked",
    "terminated": "terminated",
    "no interest": "had no consumer",
    "filter changed": "removed by a filter change",
    "consumer deleted": "removed with their consumer",
    "deleted": "deleted",
    "purged": "purged",
    "marker": "expired (marker)",
    "new max_msgs": "removed by the new max_msgs",
    "new max_bytes": "removed by the new max_bytes",
    "new max_msgs_per_subject": "removed by the new per-subject limit",
    "lost": "lost in an outage",
    "": "removed for an unknown reason",
}
#: What to call sequences that are not known to have had a message, and the sentence about them.
VACANCIES = {
    SKIPPED: ("skipped", "The stream skipped {}, without storing a message."),
    ABSENT: ("no message", "The stream has no message at {}. natslab does not know whether it ever had any."),
}
LIMITS = ("max_age", "max_msgs", "max_bytes", "max_msgs_per_subject")


#: Full clauses, for table rows.
TABLE_REASONS = {"no interest": "it had no consumer", "consumer deleted": "its consumer was deleted"}
