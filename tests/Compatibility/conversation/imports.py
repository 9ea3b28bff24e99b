"""CSV files as other programs write them. The table shows the types that an import chose, and the rows its values."""

from collections.abc import Iterator

from .steps import Scene, command, put_rows, request
from .subjects import PEOPLE, ROWS, TABLE

# The options and the text of each file. A surrogate stands for a byte that is not UTF-8.
FILES = {
    "each type": (
        "--key id",
        'id,n,ok,at,list,zip,none\n1,1.10,true,2001-03-01T10:00:00Z,[1],00600,\n2,,false,,,"",\n',
    ),
    "article numbers": ("--key id --decimal comma", "id;article;price\n1;702.611.150;19,90\n2;803.607.040;1.250,00\n"),
    "lists of numbers": ("--key id --decimal point", 'id,sizes,price\n1,"128,256",1.5\n2,"256,512",2\n'),
    "an ambiguous number": ("--key id", "id;n\n1;1.234\n"),
    "quoted amounts": ("--key id", 'id,amount\n1,"1250"\n2,"9900"\n'),
    "a row like the header": ("--key id", "id,name,state\n1,a,OR\n\n2,b,ID\n3,c,WA\n"),
    "a header inside a cell": ("--key id", 'id,text\n1,"columns:\nid, name, email\nend"\n2,b\n'),
    "a title": ("--key id", 'Stock\n\nid, name\n1, Monitor 24"\n'),
    "a stated layout": ("--key id --header-line 2 --separator : --skip-column #3", "id:list\nid:a:b\n1:x:y\n"),
    "stated types": ("--key id --column zip:string --null NA --guard none", "id,zip,n,sum\n1,150,NA,'=1\n2,7,3,x\n"),
    "another encoding": ("--key id --encoding windows-1252", "id,name\n1,caf\udce9\n"),
    "unstated escapes": ("--key id", "id\tname\n1\t\\N\n"),
    "PostgreSQL's escapes": ("--key id --escapes backslash", "id\tname\n1\t\\N\n2\ta\\nb\n"),
    "local times": ("--key id --time-zone +01:00 --date-order dmy", "id,at\n1,01.03.2001 10:00\n2,02.03.2001\n"),
    "combined and repeated keys": ("--key year,part --last-wins", "year,part,n\n2001,a/b,1\n2001,c,2\n2001,c,3\n"),
    "keys that must be unique": ("--key id", "id,n\n1,1\n1,2\n"),
    "generated keys": ("--generate-keys number", "First Name,Price (€)\nAda,1\nBen,2\n"),
    "a row that is too long": ("--key id", "id,n\n1,1\n2,2,2\n"),
}


def scenes() -> Iterator[Scene]:
    for name, (options, text) in FILES.items():
        load = command(f"import a.csv --table t --create {options}", files={"a.csv": text})
        yield f"a CSV file with {name}", [load, request(f"GET {TABLE}"), request(f"GET {ROWS}")]
    for option in ("--replace", "--keep-existing"):
        load = command(f"import a.csv --table t {option}", files={"a.csv": "key,name\na/1,Eve\nc,\n"})
        yield f"a CSV file that lacks columns, with {option}", [*PEOPLE, load, request(f"GET {ROWS}")]
    yield (
        "a CSV export for a spreadsheet",
        [
            *PEOPLE,
            put_rows("t", {"c": {"name": "00600", "note": "=1"}}),
            command("row list t --csv --guard all --bom", prints=True),
        ],
    )
