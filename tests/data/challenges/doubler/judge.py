from natslab import Lab


def judge_greeting(attempt):
    lab = Lab.up()
    lab.run("stream add NUMBERS --subjects numbers --defaults")
    lab.run("consumer add NUMBERS doubler --pull --defaults")
    attempt.start_program(lab, "greeter")
    name = f"guest-{attempt.random.randrange(10**6)}"
    reply = lab.run(f"request greet {name}").data.decode()
    assert reply == f"hello {name}", f"Greeting: {name} got {reply!r}."
    return "one greeting"
