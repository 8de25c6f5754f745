"""The book: an edition of the lessons for reading, with prose in place of their tests and exercises."""
