using System.Text;
using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl import</c> of CSV and <c>raftctl row list --csv</c>, at a real node.</summary>
public sealed class CsvTests : IAsyncLifetime
{
    private const string Towns = "-c name:string -c people:number?";
    private const string Oslo = """1={"name":"Oslo","people":7.5}""";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();
    private TestNode _node = null!;

    public async ValueTask InitializeAsync() => _node = await TestNode.LeaderAsync();

    public ValueTask DisposeAsync()
    {
        _folder.Delete(recursive: true);
        return _node.DisposeAsync();
    }

    [Theory]
    [InlineData("key,name,people\n1,Oslo,7.5", "", Oslo)]
    [InlineData("\uFEFFkey;name;people\r\n\r\n;;\r\n1;Oslo;7.5\r\n", "", Oslo)]
    [InlineData("people\tname\tid\r+007.5\tOslo\t1\r", "--key id", Oslo)]
    [InlineData("Key\n\"Towns, of 2027\n\n Key , Name , People ,,\n1, Oslo , 7.5 ,,\n", "", Oslo)]
    [InlineData("sep=;\nkey;name;people\n1;Oslo;7,5\n", "--decimal comma", Oslo)]
    [InlineData("key,name,people\n1,Bergen,1\n\"1\",\"Oslo\",\"7.5\"\n", "--last-wins", Oslo)]
    [InlineData("key,name,people\n1,NA,NA\n", "", """1={"name":"NA","people":null}""")]
    [InlineData("key,name,people\n1,,\"\"\n", "", """1={"name":"","people":null}""")]
    [InlineData(
        "name\n\"a,\r\nb\"\n",
        "--key name --prefix a --to x",
        "x,\r\nb={\"name\":\"a,\\r\\nb\",\"people\":null}"
    )]
    [InlineData("Sorted by,Key\nkey;name;people\n1;Oslo;7,5\n", "", Oslo)]
    [InlineData(",key,name,people\n0,1,Oslo,7.5\n", "", Oslo)]
    [InlineData(":name:name:people\n1:x:Oslo:7.5\n", "--key #1 --skip-column #2 --separator :", Oslo)]
    public async Task File_as_people_save_it_gives_its_rows(string csv, string options, string rows)
    {
        await RunAsync($"table create t {Towns}");

        await RunAsync($"import {FileOf(csv)} --table t {options}");

        Assert.Equal(rows, await RowsAsync("t"));
    }

    [Theory]
    [InlineData("Title\nkey,name,people\n1,\"a\nb\",1\n\n2,b,many\n", "'2' on line 6", "people has 'many'")]
    [InlineData("key;name;people\n1;a;7,500\n", "line 2", "--decimal")]
    [InlineData("key;name;people\n1;a;1.234\n", "line 2", "--decimal")]
    [InlineData("key,name,people\n1,a,1\n2,b\n", "line 3", "2 of 3 cells: --skip-refused")]
    [InlineData("key,name,people\n1,a,1,5\n", "line 2", "has no heading")]
    [InlineData("key,name,people\n1,a \"b,1\",\n", "line 2", "a quote")]
    [InlineData("key,name,people\n1,a,1\n2,\"b,1\n", "line 3", "a quote")]
    [InlineData("key,name,people\n,a,1\n", "line 2", "its key is empty")]
    [InlineData("id,name\n1,a\n", "--key", "It has 'id, name'")]
    [InlineData("key,name,mayor\n", "'mayor'", "it has name, people")]
    [InlineData("key,name,x\n1,a,q\n2,b,q\nkey,name\n3,c\n", "line 1", "'x'")]
    [InlineData("key,name,name\n", "line 1", "'name_2'")]
    [InlineData("key,name,people\n1,a,1\n2,b,1\n1,c,1\n", "line 4", "line 2 has the same key")]
    [InlineData("key,name,people\n1,a,5%\n", "line 2", "percent sign")]
    [InlineData("key,name,people\n1,a,1\nTotal,,1\n", "line 3", "row of totals")]
    [InlineData("key\tname\tpeople\n1\t\\N\t1\n", "line 2", "--escapes")]
    [InlineData(",key,name\nx,1,a\n", "line 2", "--skip-column '#1'")]
    [InlineData("key,name\n1,a\n\0,b\n", "line 3", "NUL")]
    [InlineData("key,people\n", "line 1", "lacks the column 'name'")]
    public async Task Bad_file_is_named_by_its_line_and_writes_nothing(string csv, string where, string why)
    {
        await RunAsync($"table create t {Towns}");

        var said = (await RunAsync($"import {FileOf(csv)} --table t", ExitCodes.Usage)).Error;

        Assert.Contains(where, said, StringComparison.Ordinal);
        Assert.Contains(why, said, StringComparison.Ordinal);
        Assert.Equal("", await RowsAsync("t"));
    }

    [Theory]
    [InlineData("", ExitCodes.Usage, Oslo)]
    [InlineData("--keep-existing", ExitCodes.Ok, Oslo)]
    [InlineData("--replace", ExitCodes.Ok, """1={"name":"Bergen","people":null}""")]
    public async Task Column_that_the_file_lacks_is_reset_only_on_request(string option, int exitCode, string rows)
    {
        await RunAsync($"table create t {Towns}");
        await RunAsync($"import {FileOf("key,name,people\n1,Oslo,7.5")} --table t");

        await RunAsync($"import {FileOf("key,name\n1,Bergen")} --table t {option}", exitCode);

        Assert.Equal(rows, await RowsAsync("t"));
    }

    [Fact]
    public async Task Row_in_another_encoding_is_refused_and_not_misread()
    {
        await RunAsync($"table create t {Towns}");
        var file = FileOf("key,name,people\n1,Oslo,7.5\n2,Tromsø,1\n", Encoding.Latin1);

        var prompt = await RunAsync($"import {file} --table t --skip-refused", ExitCodes.Usage);

        Assert.Contains("line 3 is not UTF-8 (byte 0xF8)", prompt.Error, StringComparison.Ordinal);
        Assert.Equal("", await RowsAsync("t"));
    }

    [Fact]
    public async Task Create_proposes_the_narrowest_columns_that_fit_every_row()
    {
        var file = FileOf(
            """
            id,zip,people,capital,at,day,tags,mixed,none
            1,20001,1.10,TRUE,2027-03-01 11:00:00+01,2027-03-01,[1],1,
            2,00600,,false,2027-03-01T10:00:00Z,2027-03-02,[],true,
            """
        );

        var prompt = await RunAsync($"import {file} --table t --key id --create");
        await RunAsync($"import {file} --table t --key id --create");

        Assert.Contains(
            "id:number? zip:string people:number? capital:boolean at:time day:string tags:array mixed:any none:string?",
            prompt.Error,
            StringComparison.Ordinal
        );
        Assert.StartsWith(
            """1={"id":1,"zip":"20001","people":1.10,"capital":true,"at":"2027-03-01T10:00:00.000000Z","day":""",
            await RowsAsync("t"),
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("-c key:string? -c n:number? -c any:any? -c o:object?", "_key,key,n,any,o\n")]
    [InlineData("-c key:string? -c n:number? -c any:any? -c o:object?", "_key,key,n,any,o\n", "--guard all")]
    [InlineData("", "key,value\n")]
    public async Task Export_runs_no_formula_and_imports_as_the_same_rows(
        string columns,
        string header,
        string guard = ""
    )
    {
        string[] texts =
        [
            "",
            " ",
            "=1+1",
            "'=1",
            "''-",
            " @a",
            "+",
            "'",
            "null",
            "7",
            "\"",
            "\"a\"",
            "a,b;\r\n",
            "é😀\uFFFD",
        ];
        string[] numbers = ["null", "-1.10", "12345678901234567890123", "1e400"];
        var quoted = texts.Select(static text => JsonSerializer.Serialize(text));
        var values = quoted.Append("null").ToArray();
        foreach (var table in (string[])["a", "b"])
        {
            await RunAsync($"table create {table} {columns}");
        }

        foreach (var (at, text) in values.Concat(numbers).Append("[true]").Index())
        {
            var key = Uri.EscapeDataString(at > 0 && at < texts.Length ? texts[at] : $"k{at}");
            var named = values[at % values.Length];
            var row = $$"""{"key":{{named}},"n":{{numbers[at % 4]}},"any":{{text}},"o":{"a":{{text}} } }""";
            Assert.Equal(201, (await _node.SendAsync("PUT", $"/v1/tables/a/rows/{key}", row)).Status);
        }

        var csv = (await RunAsync($"row list a --csv {guard}")).ExactOut;
        await RunAsync($"import {FileOf(csv)} --table b {guard}");

        Assert.StartsWith(header, csv.ReplaceLineEndings("\n"), StringComparison.Ordinal);
        Assert.DoesNotMatch("(^|\n|,)\"? *[=+@]", csv);
        Assert.Equal(await RowsAsync("a"), await RowsAsync("b"));
    }

    [Fact]
    public async Task Rows_share_revisions_and_a_rejected_one_is_found_among_them()
    {
        await RunAsync($"table create t {Towns}");
        await _node.IndexAsync("i", unique: true, "name");
        var before = _node.Store.Applied.Revision;
        var lines = Enumerable.Range(0, 2_010).Select(static at => $"{at},a{at % 2_009},1\n");

        var prompt = await RunAsync(
            $"import {FileOf("key,name,people\n" + string.Concat(lines) + "7,b,1")} --table t --skip-refused --last-wins",
            ExitCodes.Rejected
        );

        Assert.Equal("2009 rows written, 1 refused, 1 replaced by a later row", prompt.Out.Trim());
        Assert.Contains("on line 2011 is left out", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(2 + 9, _node.Store.Applied.Revision - before);
    }

    [Theory, InlineData(""), InlineData("--json")]
    public async Task Last_row_of_a_key_wins_and_overwritten_rows_are_counted(string option)
    {
        await RunAsync($"import {FileOf("key,a\n1,old\n2,old")} --table t --create");

        var prompt = await RunAsync(
            $"import {FileOf("key,a\n1,x\n2,x\n1,y\n1,z")} --table t --create --last-wins {option}"
        );

        Assert.Contains("2 rows were written over a row with the same key", prompt.Error, StringComparison.Ordinal);
        Assert.Equal("1|a=z 2|a=x", await CellsAsync());
    }

    [Theory]
    [InlineData("", "", 2)]
    [InlineData("", "--batch", 1)]
    [InlineData(",\"revision\":1", "", 1)]
    public async Task Rows_of_JSON_share_a_revision_if_they_are_our_export(string field, string option, int revisions)
    {
        var before = _node.Store.Applied.Revision;
        var file = FileOf($$"""{"key":"a"{{field}},"value":1} {"key":"b"{{field}},"value":2}""");

        await RunAsync($"import {file} {option}");

        Assert.Equal(revisions, _node.Store.Applied.Revision - before);
    }

    [Fact]
    public async Task Key_that_repeats_at_the_end_of_a_large_pipe_writes_nothing()
    {
        var filler = new string('x', 1_000);
        var rows = Enumerable.Range(0, 20_000).Select(at => $"{at:d5},{filler}\n");
        var prompt = new Prompt
        {
            Endpoints = _node.Self.Url.AbsoluteUri,
            Input = $"id,text\n{string.Concat(rows)}00007,again\n",
        };

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync("import - --table t --key id --create".Split(' ')));

        Assert.Contains("line 9 has the same key", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(404, (await _node.GetAsync("/v1/tables/t")).Status);
    }

    [Fact]
    public async Task JSON_with_a_byte_order_mark_is_JSON_under_any_name()
    {
        await RunAsync($"import {FileOf('\uFEFF' + """{"key":"a","value":1}""")}");

        Assert.Equal("1", (await _node.GetAsync("/v1/kv/a")).Text);
    }

    [Theory]
    [InlineData("key,x\n1,5\" disk\n2,3\" disk", "", "1|x=5\" disk 2|x=3\" disk")]
    [InlineData("\"Sum\r\n(EUR)\",key,h:m\n5,1,a", "", "1|Sum (EUR)=5|h_m=a")]
    [InlineData("x,id\nWA,1\n\nID,2\nOR,3", "--key id", "1|x=WA|id=1 2|x=ID|id=2 3|x=OR|id=3")]
    [InlineData("key,x\na,b\n\nc,key", "", "a|x=b c|x=key")]
    [InlineData("key,x\n1,\"a\nkey, b, c\nd\"", "", "1|x=a\nkey, b, c\nd")]
    [InlineData("\"Sorted by\nkey,y\n\"\nkey,x\n1,a", "", "1|x=a")]
    [InlineData("Title\na;b\n1;2", "--generate-keys number", "000000001|a=1|b=2")]
    [InlineData("Sales,Q1\nitem,qty,price\ntea,4,1", "--generate-keys number", "000000001|item=tea|qty=4|price=1")]
    [InlineData("By,Ann,\nOn,Monday,\n,,\na,b,c\nx,y,z", "--generate-keys number", "000000001|a=x|b=y|c=z")]
    [InlineData("By,Key\n\nkey,x\n1,a", "--header-line 3", "1|x=a")]
    [InlineData("land,2023,2024\nNO,1,2", "--key #1", "NO|land=NO|2023=1|2024=2")]
    [InlineData("x,n\nAda,5\n\nCleo,7", "--generate-keys number", "000000001|x=Ada|n=5 000000002|x=Cleo|n=7")]
    [InlineData("tags\na\nb;c\nd", "--key tags", "a|tags=a b;c|tags=b;c d|tags=d")]
    [InlineData(",a,a,a_2,\nFiat,1,2,3,", "--generate-keys number", "000000001|column_1=Fiat|a=1|a_3=2|a_2=3")]
    [InlineData("id,x\n1.0,a", "--key id", "1|id=1.0|x=a")]
    [InlineData("key\tx\n1\t\\N\n2\t\"a\\nb\\\\N\n3\t", "--escapes backslash", "1|x=null 2|x=\"a\nb\\N 3|x=")]
    [InlineData("key\tx\n1\tC:\\new", "", "1|x=C:\\new")]
    [InlineData("key,x\n1,NA\n2,\"NA\"", "--null NA", "1|x=null 2|x=null")]
    [InlineData("\"key\",\"n\"\n\"1\",\"5\"\n\"2\",\"-999\"", "--null=-999", "1|n=5 2|n=null")]
    [InlineData("a\tb\n1\t\"x\" C:\\new\\'", "--key a --escapes literal", "1|a=1|b=\"x\" C:\\new\\'")]
    [InlineData("\na,4\nb,3", "--key #1 --header-line 0", "a|column_1=a|column_2=4 b|column_1=b|column_2=3")]
    [InlineData("onset,length,0,1\n5,6,a,1", "--key #1", "5|onset=5|length=6|0=a|1=1")]
    [InlineData("Title,,\nid,x,n\na,b,1", "--key #1", "a|id=a|x=b|n=1")]
    [InlineData("[{\"id\":\"a\"},{\"id\":\"b\"}]", "--key id", "a|id=a b|id=b")]
    [InlineData("key,x\n1,'=1", "", "1|x==1")]
    [InlineData("key,x\n1,'=1", "--guard none", "1|x='=1")]
    [InlineData("id,x\n1,'=1", "--key id", "1|id=1|x='=1")]
    [InlineData("a,b\nx/y,z\nx,y/z", "--key a,b", "x%2Fy/z|a=x/y|b=z x/y%2Fz|a=x|b=y/z")]
    [InlineData("a;b, c\nx;1,5\nx;1,5", "--generate-keys number", "000000001|a=x|b, c=1.5 000000002|a=x|b, c=1.5")]
    [InlineData("key,x\n1,2027-07-01 10:00:00.5", "--time-zone Europe/Oslo", "1|x=2027-07-01T08:00:00.500000Z")]
    [InlineData("key,x\n1,3/1/2027 12:30 AM", "--time-zone -03:30 --date-order mdy", "1|x=2027-03-01T04:00:00.000000Z")]
    [InlineData("key,x\n1,03.01.2027", "--time-zone utc --date-order dmy", "1|x=2027-01-03T00:00:00.000000Z")]
    [InlineData("key,x\nTotal,5\nZ,5", "", "Total|x=5 Z|x=5")]
    [InlineData("key,x\nA,5\nTotal,5", "--header-line 1", "A|x=5 Total|x=5")]
    [InlineData("key,candidate,salary\n1,42000,45000", "", "1|candidate=42000|salary=45000")]
    [InlineData("key,x\n1,5\n2,unknown\n3,7", "--null unknown", "1|x=5 2|x=null 3|x=7")]
    [InlineData("id\n7\n8\nC7", "--key id", "7|id=7 8|id=8 C7|id=C7")]
    [InlineData("name,line1\nAda,Road 5", "--generate-keys number", "000000001|name=Ada|line1=Road 5")]
    [InlineData("key,date\n1,45292", "--column date:number", "1|date=45292")]
    public async Task Other_programs_file_is_read_as_it_was_meant(string csv, string options, string rows)
    {
        await RunAsync($"import {FileOf(csv)} --table t --create {options}");

        Assert.Equal(rows, await CellsAsync());
    }

    [Theory]
    [InlineData(',', ".73|#N/A|-.5", "number?", "0.73|null|-0.5")]
    [InlineData(',', "+5|\u22127|1e3", "number", "5|-7|1e3")]
    [InlineData(',', "\"2,192,098\"|\"15,224\"|980", "number", "2192098|15224|980")]
    [InlineData(',', "\"$4,000\"|$5", "number", "4000|5")]
    [InlineData(',', "52.88%|0|-", "number?", "52.88|0|null")]
    [InlineData(';', "1.150|1,5|1.219,90", "number", "1150|1.5|1219.90")]
    [InlineData(',', "00600|NA|10115", "string?", "00600|null|10115")]
    [InlineData(',', "900|07.5", "number", "900|7.5")]
    [InlineData(',', "true|NA|FALSE", "boolean?", "True|null|False")]
    [InlineData(',', "2027-03-01T11:00:00+01:00|NaT", "time?", "2027-03-01T10:00:00.000000Z|null")]
    [InlineData(',', "NO|NA|7", "string", "NO|NA|7")]
    [InlineData(',', "10115|01067", "string", "10115|01067")]
    [InlineData(',', "\"10115\"|\"80331\"", "string", "10115|80331")]
    [InlineData(',', "+47|+1", "string", "+47|+1")]
    [InlineData(';', "10.100.100.200", "string", "10.100.100.200")]
    [InlineData(',', "\"\"\"true\"\"\"|a", "any", "true|a")]
    public async Task Column_gets_the_type_that_its_cells_mean(char separator, string cells, string type, string values)
    {
        var lines = cells.Split('|').Select((cell, at) => $"\n{at}{separator}{cell}");

        var prompt = await RunAsync($"import {FileOf($"key{separator}x{string.Concat(lines)}")} --table t --create");

        Assert.Contains($"t: x:{type}\n", prompt.Error.ReplaceLineEndings("\n"), StringComparison.Ordinal);
        Assert.Equal(string.Join(' ', values.Split('|').Select((value, at) => $"{at}|x={value}")), await CellsAsync());
    }

    [Theory]
    [InlineData("By,Key\n\nkey,x\n1,a", "", "--header-line")]
    [InlineData("By,id\nAuthor,Ann\n\nid,2023\n1,5", "--key id", "--header-line")]
    [InlineData("id,R-17\nAuthor,Ann\n\nid,name\n1,a", "--key id", "--header-line")]
    [InlineData("Report,Sales\nYear,2024\n\nregion,2024\nN,1", "--key #1", "--header-line")]
    [InlineData("Sales report,Q1,Oslo\nitem,qty,price\ntea,4,1", "--generate-keys number", "may be line 1")]
    [InlineData("item,weight\n,kg\ntea,4", "--generate-keys number", "may be line 1")]
    [InlineData("Title,\nname,city\nAda,Oslo", "--generate-keys number", "may be line 1")]
    [InlineData("tea,4,1\njam,3,2", "--generate-keys number", "looks like a row")]
    [InlineData("user,lang,n\n1,en,5\n3,id,200\n4,fr,3", "--key id", "has no column 'id'")]
    [InlineData("code,name\nen,English\nid,Indonesian\nno,Norwegian", "--key id", "has no column 'id'")]
    [InlineData("key,x\n1,a\nkey,x\n2,b", "", "repeats the header")]
    [InlineData("key\tx\ty\n1\t\"a\t5\n2\t12\"\t6", "", "joins 2 lines")]
    [InlineData("key,x\n1,a\n1,b", "", "--last-wins")]
    [InlineData("key,x\n1,a", "--last-wins --keep-existing", "can't be used together")]
    [InlineData("key,x\nA,5\nTotal:,5", "", "row of totals")]
    [InlineData("key,x\n1,5\n2,about 6\n3,7", "", "--column 'x:string'")]
    [InlineData("key,x\n1,5\n2,unknown\n3,7", "", "x has 'unknown', which is not a number such as 1234.5: --null")]
    [InlineData("id,x\n1,5\n2,#N/A\n3,\"unknown\"\n4,7", "--key id", "line 4")]
    [InlineData("key,x\n1,2\n2,0\n3,\"2,2\"", "", "--column 'x:string'")]
    [InlineData("id,x,y\n1,\"128,256\",1.5", "--key id", "--decimal")]
    [InlineData("key,x,y\n1,\"91,267\",1.5\n2,40760,2", "", "--decimal")]
    [InlineData("key,x\n1,$5\n2,€5", "", "another unit")]
    [InlineData("key,start_date\n1,45292", "", "serial date")]
    [InlineData("key,paidAt\n1,45292.5", "", "serial date")]
    [InlineData("key,x\n1,é", "--encoding latin1", "the file is UTF-8")]
    [InlineData("key,x\n1,a", "--encoding ansi", "--encoding takes")]
    [InlineData("key,x\n1,a", "--skip-column y", "--skip-column y")]
    [InlineData("key,x\n1,\"1,23.5\"", "--decimal point --column x:number", "not a number")]
    [InlineData("key,x\n1,2027-03-01 10:00:00", "--column x:time", "--time-zone")]
    [InlineData("key,x\n1,01/02/2027", "--time-zone UTC", "--date-order")]
    [InlineData("key,x\n1,01/02/27", "--time-zone UTC --date-order dmy", "century")]
    [InlineData("key,x\n1,2027-03-28 02:30", "--time-zone Europe/Oslo", "does not exist in Europe/Oslo")]
    [InlineData("key,x\n1,2027-10-31 01:30", "--time-zone Europe/Dublin", "twice")]
    [InlineData("{\"a\":1}\n{\"a\":2}", "--generate-keys number --null x", "--null applies only to CSV")]
    [InlineData("```json\n[{\"a\":1}]\n```", "--generate-keys number", "--format csv")]
    [InlineData("A-1,red\nA-2,blue\nA-3,red", "--generate-keys number", "--header-line 0")]
    [InlineData("A-9,red\nA-10,blue", "--generate-keys number", "--header-line 0")]
    [InlineData("Ada,true\nBen,false", "--generate-keys uuid", "--header-line 0")]
    [InlineData("Ada,NA\nBen,40\nCy,50", "--generate-keys number", "--header-line 0")]
    [InlineData("Ada,unknown,1\nBen,40,2\nCy,50,3", "--generate-keys number", "--header-line 0")]
    [InlineData("Ada,ada@example.org\nBen,ben@example.org", "--generate-keys number", "--header-line 0")]
    [InlineData(",name,\nx,Ada,London\ny,Ben,Paris", "--generate-keys number", "may be line 1")]
    [InlineData(",price,\nAAPL,100,1\nIBM,90,2", "--generate-keys number", "may be line 1")]
    [InlineData("a,1\nb", "--generate-keys number --header-line 0", "line 2")]
    [InlineData("key\tx\n1\t\"x\" y", "", "--escapes literal")]
    [InlineData("key,x\n'k00,'00600", "", "--guard all")]
    public async Task Ambiguous_file_creates_no_table(string csv, string options, string why)
    {
        var prompt = await RunAsync($"import {FileOf(csv)} --table t --create {options}", ExitCodes.Usage);

        why = OperatingSystem.IsWindows() ? why.Replace("Europe/Oslo", "W. Europe", StringComparison.Ordinal) : why;
        Assert.Contains(why, prompt.Error, StringComparison.Ordinal);
        Assert.Equal(404, (await _node.GetAsync("/v1/tables/t")).Status);
    }

    [Theory, InlineData("windows-1252", "Julià €"), InlineData("shift_jis", "ポ表")]
    public async Task Named_encoding_is_read(string name, string text)
    {
        var file = FileOf($"key|{text}\n1|{text}", CodePagesEncodingProvider.Instance.GetEncoding(name));

        await RunAsync($"import {file} --table t --create", ExitCodes.Usage);
        await RunAsync($"import {file} --table t --create --encoding {name}");

        Assert.Equal($"1|{text}={text}", await CellsAsync());
    }

    [Theory]
    [InlineData("sep=;\n_key;key;n\n1;a;x\n2;a;y", "")]
    [InlineData("Towns\n\n_key,key,n\n1,a,x\n2,a,y", "")]
    [InlineData("Sorted by,key\n_key,key,n\n1,a,x\n2,a,y", "--header-line 2")]
    public async Task Export_below_a_title_keeps_its_keys(string text, string options)
    {
        await RunAsync($"import {FileOf(text)} --table t --create {options}");

        Assert.Equal("1|key=a|n=x 2|key=a|n=y", await CellsAsync());
    }

    [Fact]
    public async Task Generated_keys_overwrite_no_earlier_import()
    {
        await RunAsync($"import {FileOf("x\na")} --table t --create --generate-keys number");

        await RunAsync($"import {FileOf("x\nb")} --table t --generate-keys number", ExitCodes.Usage);
        await RunAsync($"import {FileOf("x\nb")} --table t --generate-keys uuid");

        Assert.Matches(@"^000000001\|x=a [-0-9a-f]{36}\|x=b$", await CellsAsync());
    }

    [Fact]
    public async Task Key_that_its_new_prefix_makes_too_long_writes_nothing()
    {
        await RunAsync($"table create t {Towns}");
        var file = FileOf($"key,name\nk,a\n{new string('k', 1_024)},b");

        await RunAsync($"import {file} --table t --prefix k --to kk", ExitCodes.Usage);

        Assert.Equal("", await RowsAsync("t"));
    }

    [Theory]
    [InlineData("", "key,a,b,n\n007,3/4,'+47 5,-1\n")]
    [InlineData("--guard all --bom", "\uFEFFkey,a,b,n\n'007,'3/4,'+47 5,-1\n")]
    [InlineData("--guard none", "key,a,b,n\n007,3/4,+47 5,-1\n")]
    public async Task Export_guards_the_chosen_text(string options, string csv)
    {
        await RunAsync($"import {FileOf("key,a,b,n\n007,3/4,+47 5,-1")} --table t --create");

        Assert.Equal(csv, (await RunAsync($"row list t --csv {options}")).Out);
    }

    [Theory]
    [InlineData("string", """ "$5"|"$6" """)]
    [InlineData("string", """ "5%"|"1,234" """)]
    [InlineData("string", """ "1,234"|"2,345.5" """)]
    [InlineData("string", """ "12"|"NA"|"7" """)]
    [InlineData("string", """ "true"|"false" """)]
    [InlineData("string", """ "+7"|"-1" """)]
    [InlineData("string", """ "'007"|"x" """)]
    [InlineData("string", """ "2027-03-01T11:00:00+01:00" """)]
    [InlineData("string", """ "{\"a\":1,\"b\":2}"|"{}" """)]
    [InlineData("string", """ "[1]"|" {}"|"'[]" """)]
    [InlineData("string", """ "\"true\""|"x" """)]
    [InlineData("object", """ {"a":1,"b":2}|{} """)]
    [InlineData("any", """ {"a":1}|"a"|"b,c" """)]
    [InlineData("any", """ [1]|"[1]" """)]
    [InlineData("any", """ 1|"NA"|2|""|3 """)]
    [InlineData("any", """ "a"|"about 5"|true|7 """)]
    [InlineData("number", "1|2")]
    public async Task Export_comes_back_through_create(string type, string values)
    {
        await RunAsync($"table create a -c x:{type}");
        foreach (var (at, value) in values.Split('|').Index())
        {
            var path = $"/v1/tables/a/rows/{(at == 0 ? "Total" : $"A{at}")}";
            Assert.Equal(201, (await _node.SendAsync("PUT", path, $$"""{"x":{{value}} }""")).Status);
        }

        await RunAsync($"import {FileOf((await RunAsync("export a --format csv")).ExactOut)} --table b --create");

        Assert.Equal(await RowsAsync("a"), await RowsAsync("b"));
    }

    [Fact]
    public async Task Marker_among_codes_is_null_also_in_a_second_run()
    {
        var file = FileOf("id,zip\n1,00600\n2,NA\n3,10115");
        for (var run = 0; run < 2; run++)
        {
            await RunAsync($"import {file} --table t --key id --create");

            Assert.Equal("1|id=1|zip=00600 2|id=2|zip=null 3|id=3|zip=10115", await CellsAsync());
        }
    }

    [Fact]
    public async Task First_line_whose_cell_recurs_far_below_needs_an_option()
    {
        var others = Enumerable.Range(0, 200).Select(static at => $"user{at},blue\n");
        var import = $"import {FileOf($"Ada,red\n{string.Concat(others)}Ben,red")} --table t --create";

        var stopped = await RunAsync($"{import} --generate-keys number", ExitCodes.Usage);
        var stated = await RunAsync($"{import} --generate-keys number --header-line 0");

        Assert.Contains("recurs on line 202: specify --header-line 0", stopped.Error, StringComparison.Ordinal);
        Assert.Equal("202 rows written", stated.Out.Trim());
    }

    [Theory, InlineData(""), InlineData("--time-zone UTC")]
    public async Task File_that_is_named_JSON_is_CSV_only_by_format(string option)
    {
        var file = Path.ChangeExtension(FileOf("name\nAda"), "json");
        File.Move(Path.ChangeExtension(file, "csv"), file);
        var import = $"import {file} --table t --create --key name {option}";

        Assert.Contains("--format csv", (await RunAsync(import, ExitCodes.Usage)).Error, StringComparison.Ordinal);
        await RunAsync($"{import} --format csv");

        Assert.Equal("Ada|name=Ada", await CellsAsync());
    }

    [Theory, InlineData(""), InlineData("--encoding windows-1252")]
    public async Task File_that_mixes_encodings_names_the_line_to_mend(string option)
    {
        var file = FileOf("key,x\n1,Zo\u00C3\u00AB\n2,Zo\u00EB\n", Encoding.Latin1);

        var prompt = await RunAsync($"import {file} --table t --create {option}", ExitCodes.Usage);

        Assert.Contains("line 2 is UTF-8 and line 3 is not", prompt.Error, StringComparison.Ordinal);
    }

    [Theory, InlineData("uuid", "Delete the written rows"), InlineData("number", "again with --replace")]
    public async Task Advice_after_a_stop_fits_the_generated_keys(string keys, string advice)
    {
        await RunAsync("table create t -c x:string");
        await _node.IndexAsync("i", unique: true, "x");
        var prompt = new Prompt { Endpoints = _node.Self.Url.AbsoluteUri };

        var exitCode = await prompt.RunAsync("import", FileOf("x\na\na"), "--table", "t", "--generate-keys", keys);

        Assert.NotEqual(ExitCodes.Ok, exitCode);
        Assert.Contains(advice, prompt.Error, StringComparison.Ordinal);
    }

    private async Task<string> CellsAsync() =>
        string.Join(
            ' ',
            from row in (await _node.GetAsync("/v1/tables/t/rows")).Json.GetProperty("items").EnumerateArray()
            let cells = row.GetProperty("value")
                .EnumerateObject()
                .Select(static cell =>
                    $"|{cell.Name}={(cell.Value.ValueKind is JsonValueKind.Null ? "null" : cell.Value)}"
                )
            select row.GetProperty("key").GetString() + string.Concat(cells)
        );

    private string FileOf(string text, Encoding? encoding = null)
    {
        var path = Path.Combine(_folder.FullName, "rows.csv");
        File.WriteAllBytes(path, (encoding ?? Encoding.UTF8).GetBytes(text));
        return path;
    }

    private async Task<string> RowsAsync(string table)
    {
        var rows = (await _node.GetAsync($"/v1/tables/{table}/rows?limit=100"))
            .Json.GetProperty("items")
            .EnumerateArray();
        return string.Join(
            ' ',
            rows.Select(static row => $"{row.GetProperty("key")}={JsonSerializer.Serialize(row.GetProperty("value"))}")
        );
    }

    private async Task<Prompt> RunAsync(string words, int exitCode = ExitCodes.Ok)
    {
        if (words.Contains("--time-zone Europe/", StringComparison.Ordinal))
        {
            Needs.NoWine("ICU, which translates the names of time zones");
        }

        var prompt = new Prompt { Endpoints = _node.Self.Url.AbsoluteUri };
        var actual = await prompt.RunAsync(words.Split(' ', StringSplitOptions.RemoveEmptyEntries));
        Assert.True(actual == exitCode, $"{words}: {actual} {prompt.Error}");
        return prompt;
    }
}
