"""Derive what happened, and why, from a tape's events in causal order.

`observe` is a pure fold with a bounded state, and a `Story` collects its observations. An observation names a
cause only if the events show it. Its text is in the past tense, so it stays true, and is untrusted input.

    story = Story()
    for event in tape.order.between(0, tape.head):
        for observation in observe(story.context, event):
            story.add(observation)
    [(each.kind, each.sentence, each.cause) for each in story.observations]
"""

from natslab.tape.observations.fold import observe
from natslab.tape.observations.observation import Observation
from natslab.tape.observations.story import Story, merge_similar
from natslab.tape.observations.texts.kinds import Significance

__all__ = ["Observation", "Significance", "Story", "merge_similar", "observe"]
