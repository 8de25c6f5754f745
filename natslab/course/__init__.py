"""The course: lessons, the playground, challenges, live classes, rewinds, and their commands."""
