"""Seeded names of up to 40 characters and subjects of up to 80, in several scripts."""

import random

WORDS = {
    "latin": "payment reconciliation warehouse customs declaration builder notifier eu west invoice renderer "
    "workflow gateway telemetry ingest v2 fraud detection shipment mobile api",
    "german": "größenprüfung zahlungsabwicklung lager übersicht münchen versand straße rechnung",
    "cyrillic": "платежи склад уведомления широковещание заказы доставка журнал юг",
    "greek": "πληρωμές αποθήκη ειδοποίηση παραγγελίες όμιλος",
    "japanese": "決済 在庫管理 通知サービス 注文 配送センター 東京 監査",
    "arabic": "مدفوعات مستودع إشعارات طلبات شحن",
}
MAX_NAME, MAX_SUBJECT = 40, 80


class Names:
    """A source of distinct names. Every other seed is in English; the rest mix it with another script."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        others = [*WORDS][1:]
        self.script = "latin" if seed % 2 == 0 else others[seed // 2 % len(others)]
        self.used = set()

    def name(self, *, is_ascii=False):
        """Return a name for a client, a queue group or a consumer."""
        return self._join("-", MAX_NAME, is_ascii)

    def stream(self, *, is_ascii=False):
        """Return a name in capitals, for a stream, a bucket or an account."""
        return self._join("_", MAX_NAME, is_ascii, str.upper)

    def subject(self, reserve=0, *, is_ascii=False):
        """Return a subject of at least two tokens, which leaves room for `reserve` more characters."""
        while "." not in (subject := self._join(".", MAX_SUBJECT - reserve, is_ascii)):
            pass
        return subject

    def _join(self, separator, limit, is_ascii, style=str):
        words = (WORDS["latin"] if is_ascii or self.random.random() < 0.3 else WORDS[self.script]).split()
        while True:
            length, parts = self.random.choice([limit, limit, limit * 2 // 3, limit // 3]), []
            while len(separator.join(parts)) < length:
                parts.append(style(self.random.choice(words)))
            text = separator.join(parts)[:length].rstrip(separator)
            if text not in self.used:
                self.used.add(text)
                return text
