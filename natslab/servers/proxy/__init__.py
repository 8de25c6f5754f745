"""The proxy for links between servers, which can be cut, held, delayed and observed."""
