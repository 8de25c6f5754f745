"""The course's commands: predictions, tasks, progress, challenges, the playground, the clinic and classes."""
