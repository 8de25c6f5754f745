async def wait(seconds):
    """Sleep like asyncio.sleep, and record the wait for the check."""
    bank_log.append(seconds)
    await asyncio.sleep(seconds)


async def send_rate(request):
    bank_log.append(request.subject)
    if bank_log.count(request.subject) >= (3 if request.subject == "rate.eur" else 6):
        await request.respond(b"1.17")


async def get_rates(request_rate):
    """Call `request_rate` for both currencies, and return its result for rate.eur."""
    global gbp_result
    bank_log.clear()
    results = []
    for subject in ("rate.eur", "rate.gbp"):
        try:
            results.append(await request_rate(subject))
        except TimeoutError as error:
            results.append(error)
    eur_result, gbp_result = results
    return eur_result
