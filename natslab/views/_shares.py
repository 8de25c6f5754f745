"""The subjects of a batch of messages, for the views of subscriptions."""

from __future__ import annotations

from natslab.tape.event import Many


def list_subjects(batch: Many) -> list[str]:
    """Return the subjects of a published batch: its own, or samples if its client pooled many under ">".

    The samples are complete if there are fewer than MAX_BATCH_SAMPLES.
    """
    return batch.first if batch.subject == ">" and batch.first else [batch.subject]
