"""A report masks the literals that are secrets, and nothing else. In the samples, «…» marks those."""

import ast
import itertools
import random
import re

import pytest

from natslab import Lab
from natslab.tools.snippets.literals import list_literals
from natslab.tools.snippets.masking import find_secrets, mask_code
from natslab.tools.snippets.source import Source

SAMPLES = {
    "python": r'''
PASSWORD: str | None = "«»"; self.api_key = b'«»'; os.environ["SHOP_TOKEN"] = """«»"""
user, secret = "shop", "«»"
a = os.getenv("SHOP_PASSWORD", "«»"); b = os.environ.get("TOKEN") or "«»"
token = os.getenv("SHOP", default="«»"); pwd = config.get("nats", "password")
connect(url, user=user, password=password, token=token)
password = input("Password: "); token = os.environ["SHOP"]; secret = open("a.txt").read()
a = "«»"; b = a; connect(password=b)
a = "«»"; connect(f"nats://{user}:{a}@host"); url = "nats://%s:%s@host" % login
a = "«»"; url = "nats://ann:" + a + "@host"; print("token=" + token)
a = "nats://%s:%s@%s" % ("ann", "«»", "host"); b = "nats://{}:{}@host".format("ann", "«»")
a = "%s and %s" % ("ann", "bob"); security = SASLPlaintext("ann", "«»")
connect(f"nats://ann:«»@{host}"); connect("«»@localhost"); mail("ann@example.com")
headers = {"Authorization": "Bearer «»", "Accept": "text"}; get(url, auth=("ann", "«»"))
parser.add_argument("-p", "--password", default="«»", help="the login")
def enter(name, password, token="«»"): pass⏎enter("ann", "«»")
token = ("«»"⏎  "«»").encode("utf-8") if mode == "live" else "«a\"b\x41\\»"
if password == "«»": print("password", "accepted")
run(["nats", "--user", "ann", "--password", "«»"]); system("nats --token «» rtt")
config = '{"password": "«»"}'  # token = "«»"
options = {"password": "«password»", "token": "«a»"}; publish("a")
token = "«»"; print("using «»"); publish("auth.token", b"hello"); key = "order123"
connect(token=lambda: "«»", nkeys_seed_str="«»", user_credentials="ann.creds")
token = f"{prefix}-{number}"; headers = {"key1": "value1"}; token_name = "orders"
open_door("OrdersV2", "«x7Gq92kd»"); body = '{"token": «48291734», "port": 4222}'
class Settings:⏎    password: SecretStr = Field("«»", alias="shop")
''',
    "javascript": r"""
connect({ user: "ann", pass: '«»', token, authenticator: tokenAuthenticator(`«»`) })
usernamePasswordAuthenticator("ann", "«»"); nkeyAuthenticator(new TextEncoder().encode("«»"))
const a = process.env.TOKEN ||⏎  "«»", b = process.env["PASSWORD"] ?? "«»", c = "orders"
const { TOKEN = "«»", HOST = "host" } = process.env; const [user, pass] = ["ann", "«»"]
const quote = /["']/, password: string = isLive ? "«»" : "«»"
if (typeof token === "string") headers.set("X-Api-Key", "«»") /* password=«»*/
const url = `nats://ann:${process.env.PASS || "«»"}@host`
import a from "postgres"; const b = require("postgres"), pass = "«postgres»"
""",
    "go": r"""
nats.Connect(url, nats.UserInfo("ann", "«»"), nats.Token(`«»`), nats.Name("shop"))
var password string = "«»"; user, token := "ann", []byte("«»"); quote := '"'
const (⏎ user = "ann"⏎ natsPass = "«»"⏎)
options := &nats.Options{⏎ User: "ann",⏎ Password: "«»",⏎}
a := flag.String("token", "«»", "usage"); flag.StringVar(&pass, "p", "«»", "usage")
type Login struct {⏎ Password string `json:"password"`⏎}
os.Setenv("NATS_TOKEN", "«»"); token := os.Getenv("SHOP"); fmt.Printf("token=%s", token)
nats.TokenHandler(func() string { return "«»" }); nats.UserCredentials("ann", "seed")
a := "«»"; url := fmt.Sprintf("nats://%s:%s@host", user, a)
""",
    "typescript": 'const password: string = "«»", user = "ann";',
    "java": r"""
new Options.Builder().server("nats://ann:«»@host").userInfo("ann", "«»").connectionName("shop");
String password = "«»"; char quote = '"'; builder.token("«»".toCharArray());
void open(String token) throws Exception {}⏎open("«»");
private static final String NATS_TOKEN = "«»"; String token = System.getenv("SHOP");
p.setProperty(Options.PROP_PASSWORD, "«»"); p.put(PROP_TOKEN, "«»"); p.put(PROP_USERNAME, "ann");
String a = Optional.ofNullable(System.getenv("TOKEN")).orElse("«»"), b = find("HOST").orElse("host");
String password = read().orElseGet(() -> "«»"); String a = env.getOrDefault(NATS_TOKEN, "«»");
""",
    "rust": r"""
ConnectOptions::with_user_and_password("ann".into(), "«»".into()).name("shop");
let password: &'static str = r#"«a"b»"#; let mut token = String::from("«»");
ConnectOptions::with_token("«»".to_string()); let token = env::var("SHOP");
ConnectOptions::with_token(String::from("«»")); connect(String::from("host"));
let a = env::var("TOKEN").unwrap_or_else(|_| "«»".to_string()); let b = var("HOST").unwrap_or("host");
let password = env::var("SHOP").ok()⏎  .unwrap_or(String::from("«»"));
""",
    "csharp": r"""
var opts = new NatsAuthOpts { Username = "ann", Password = @"«»", Token = "«»" };
string password = "«»"; var url = $"nats://ann:{password}@host";
""",
    "shell": r"""
export NATS_PASSWORD=«» NATS_USER=ann; local token='«a b;c»'
out=$(nats --user ann --password \⏎ "«»" rtt --token=«»)
nats --password "$PASSWORD" -s nats://ann:${PASS}@host; TOKEN=$(cat file); : "${SECRET:=«»}"
A=«»; B=${1:-«»}; nats --password "$A" --token=$B rtt
cat <<END⏎# (shop)⏎users: [{user: ann, password: «»}]⏎token: $TOKEN⏎END⏎echo done
python -c 'connect(password=password, token="«»")'
curl -u ann:«» -H "Authorization: Bearer «»" -d "{\"password\": \"«»\"}"
nats kv put CONFIG db.password «»; PASS=«nats»; nats rtt # it's --token «»
""",
}
CASES = [
    (language, line.replace("⏎", "\n"))
    for language, text in SAMPLES.items()
    for line in text.strip().split("\n")
]


def fill(sample):
    """Return a sample's code. Its secrets look like words, and differ unless one is printed."""
    letters = itertools.repeat("a") if "using" in sample else itertools.cycle("abcdefg")
    return re.sub("«(.*?)»", lambda match: match[1] or f"sesame{next(letters)}", sample)


@pytest.mark.parametrize(("language", "sample"), CASES)
def test_exactly_the_secrets_are_masked(language, sample):
    source = Source(fill(sample), language)
    assert mask_code(source) == re.subn("«.*?»", "****", sample)
    assert set(re.findall(r"sesame\w", source.text)) <= set(find_secrets(source))


@pytest.mark.parametrize(
    ("language", "sample"),
    [
        ("python", "PASSWORD = «48291734»; token: int = -«42»; secret = «4829».«1734»; port = 4222"),
        ("python", "a = «0xDEADBEEF»; connect(password=str(a)); b = getenv('TOKEN', «48_291_734»)"),
        ("python", "n = 32; token = secrets.token_hex(n); secret = token_hex(16); password = a * 8"),
        ("python", "if password == «48291734» and len(password) == 8: print(«48291734», max_tokens := 4096)"),
        ("python", "config = {'password': «4829», 'port': 4222}; secret = bytes([«115», «51»]); token = 0"),
        ("javascript", "const pass = «48291734»n, a = process.env.TOKEN ?? «48291735», retries = 1000"),
        ("go", "const password int64 = «48291734»; token := []rune{'‹s›', '‹\\n›'}; quote := 'q'"),
        ("java", "long password = «48291734»L; char[] secret = {'‹s›', '‹3›'}; int port = 4222;"),
        ("csharp", "var Password = (long)«48_291_734»; const decimal Secret = «4829»m;"),
        ("rust", "const PASSWORD: u64 = «48291734»_u64; let token = «48291735».to_string();"),
    ],
)
def test_a_number_or_a_character_is_replaced_by_one_of_its_type(language, sample):
    source = Source(re.sub("[«»‹›]", "", sample), language)
    assert mask_code(source)[0] == re.sub("‹.*?›", "*", re.sub("«.*?»", "0", sample))
    printed = {str(int(number, 0)) for number in re.findall("«(.*?)»", sample)}
    assert printed <= set(find_secrets(source))


@pytest.mark.parametrize("literal", [r'"a\\b\x41"', r'r"a\\b"'])
def test_a_secret_has_the_value_that_the_program_would_print(literal):
    assert ast.literal_eval(literal) in find_secrets(Source(f"token = {literal}", "python"))


@pytest.mark.parametrize(("language", "sample"), CASES)
def test_every_literal_is_found_for_the_list(language, sample):
    code = fill(sample)
    literals = " ".join(code[start:end] for start, end in list_literals(code, language))
    assert set(re.findall(r"sesame\w", code)) <= set(re.findall(r"sesame\w", literals))


def test_any_text_is_accepted_and_valid_python_stays_valid():
    chance = random.Random(3)
    for _ in range(400):
        language, sample = chance.choice(CASES)
        characters = [*fill(sample)]
        characters.insert(chance.randrange(len(characters)), chance.choice("\"'`\\{}()[]$#,=:\n"))
        mask_code(Source("".join(characters)[: chance.randrange(200)], language))
        value = "".join(chance.choices(["a", "é", "'", '"', "\\", "\n", "{a}", "{{", " token=", "\0"], k=6))
        code = f"{chance.choice(['token', 'text'])} = {chance.choice(['', 'f', 'r', 'rf'])}{value!r}"
        ast.parse(mask_code(Source(code, "python"))[0])


@pytest.mark.slow
def test_a_secret_is_masked_in_the_output_and_the_traceback(tmp_path, capsys):
    code = 'token = b"sesame\\x41"; print(token, token.decode(), "b"); raise ValueError(dict(token=token))'
    with Lab.start() as lab:
        lab.run(f"natslab snippet --wait 60s --report {tmp_path}/r.md", code)
    report, output = (tmp_path / "r.md").read_text(), capsys.readouterr().out
    assert "sesame" not in report + output and "b'****' **** b\n" in output
    assert code.replace("sesame\\x41", "****") in report


@pytest.mark.slow
def test_a_report_lists_the_literals_that_it_kept(lab, tmp_path):
    code = 'token = "sesamea"\nunknown = max("sesameb", "sesameb")  # sesamec\npin = 8271'
    lab.run(f"natslab snippet --wait 60s --report {tmp_path}/r.md", code)
    listed = re.findall(r"(?s)```\w+\n(.*?)```", (tmp_path / "r.md").read_text())[1]
    assert listed.split() == ["2:", '"sesameb"', "#", "sesamec", "3:", "8271"]
