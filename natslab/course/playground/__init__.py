"""The playground: a shop on real servers, with controls and goals, drawn by the flow view."""
