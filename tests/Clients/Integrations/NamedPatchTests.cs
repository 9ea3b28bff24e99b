using System.Text;
using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Tests.Client.Examples;

namespace RaftCluster.Tests.Integrations;

public sealed class NamedPatchTests : AccountTests
{
    private const string Stored =
        "{'active':true,'credits':'1','lines':[{'count':1,'new':1.0},{'count':2},{'count':3}],'notes':{'a':'x'},"
        + "'payment':{'amount':5,'new':2},'plan':'gold','state':'Running'}";

    private static readonly Column[] _columns =
    [
        new("active", ColumnType.Boolean),
        new("credits", ColumnType.Text),
        new("lines", ColumnType.Array),
        new("notes", ColumnType.Object),
        new("payment", ColumnType.Object),
        new Column("plan", ColumnType.Text).OrNull(),
        new("state", ColumnType.Text),
    ];

    [Theory]
    [InlineData("free")]
    [InlineData("transaction")]
    [InlineData("leaderless")]
    public async Task Patch_replaces_exactly_its_paths(string kind)
    {
        var definition = kind switch
        {
            "free" => new TableDefinition(),
            "transaction" => new() { Columns = [.. _columns] },
            _ => new()
            {
                Columns = [.. _columns.Select(one => one.Name == "notes" ? one with { Merge = ColumnMerge.Map } : one)],
                Leaderless = new(),
                Conflicts = ConflictRule.Merge,
            },
        };
        var accounts = kind == "free" ? Client.Table("t", TypeOf<Account>(JsonSerializerOptions.Web)) : Accounts;
        (Action<PatchBuilder<Account>> Changes, string Old, string New)[] cases =
        [
            (p => p.Set(x => x.Active, false).Set(x => x.Credits, 0), "true,'credits':'1'", "false,'credits':'0'"),
            (
                p => p.Set(x => x.Plan, null).Set(x => x.Stage, Stage.Open),
                "'gold','state':'Running'",
                "null,'state':'Open'"
            ),
            (p => p.Remove(x => x.Plan), "'plan':'gold',", kind == "free" ? "" : "'plan':null,"),
            (p => p.Set(x => x.Payment!.Amount, 1).Set(x => x.Payment, new Payment(0)), "5,'new':2", "0"),
            (
                p => p.Set(x => x.Payment, new Card(2) { Brand = null }).Set(x => x.Payment!.Amount, 1),
                "'amount':5,'new':2",
                "'$type':'card','brand':null,'amount':1"
            ),
            (p => p.Set(x => x.Lines[0].Count, 9), "'count':1", "'count':9"),
            (
                p => p.Remove(x => x.Lines[1]).Remove(x => x.Lines[2]).Remove(x => x.Lines[7]),
                ",{'count':2},{'count':3}",
                ""
            ),
            (p => p.Remove(x => x.Notes!["a"]).Set(x => x.Notes![kind], null), "'a':'x'", $"'{kind}':null"),
        ];
        foreach (var (changes, old, changed) in cases)
        {
            await StoreAsync(Stored, definition);
            await PatchAsync(changes);
            Assert.Equal(Stored.Replace(old, changed, StringComparison.Ordinal), await StoredAsync());
        }

        var before = await StoredAsync();
        var failed = await Assert.ThrowsAsync<RaftClusterException>(() =>
            PatchAsync(p => p.Set(x => x.Active, false).Set(x => x.Lines[3].Count, 1))
        );
        Assert.Equal(("conflict", before), (failed.Code, await StoredAsync()));
        Assert.IsType<PutResult.NotFound>(await accounts.PatchAsync("absent", cases[0].Changes, null, Cancellation));

        Task PatchAsync(Action<PatchBuilder<Account>> changes) =>
            kind == "transaction"
                ? Client.Transaction().Then(accounts.PatchOperation("1", changes)).CommitAsync(null, Cancellation)
                : accounts.PatchAsync("1", changes, null, Cancellation);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Property_in_another_letter_case_fails_but_a_key_does_not(bool isLeaderless)
    {
        const string Mixed = "{'Plan':'gold','notes':{'A':'x'},'payment':{'Amount':5}}";
        await StoreAsync(Mixed, isLeaderless ? new() { Leaderless = new(), Conflicts = ConflictRule.Merge } : null);
        var accounts = Client.Table("t", TypeOf<Account>(JsonSerializerOptions.Web));
        Action<PatchBuilder<Account>>[] patches = [p => p.Remove(x => x.Plan), p => p.Set(x => x.Payment!.Amount, 1)];
        foreach (var patch in patches)
        {
            var failed = await Assert.ThrowsAsync<RaftClusterException>(() =>
                accounts.PatchAsync("1", patch, null, Cancellation)
            );
            Assert.Equal("conflict", failed.Code);
        }

        await accounts.PatchAsync("1", p => p.Set(x => x.Notes!["a"], "y"), null, Cancellation);
        Assert.Equal(Mixed.Replace("'x'", "'x','a':'y'", StringComparison.Ordinal), await StoredAsync());
    }

    [Theory, InlineData("Idempotency-Key", 400), InlineData("Idempotency-Repeat", 504)]
    public async Task Leaderless_removal_by_index_is_rejected_if_it_may_be_repeated(string header, int status)
    {
        await StoreAsync("{'b':[1,2]}", new() { Leaderless = new(), Conflicts = ConflictRule.Merge });
        using var http = new HttpClient();
        using var body = new StringContent("""[{"op":"remove","path":["b",0]}]""", Encoding.UTF8, "application/json");
        http.DefaultRequestHeaders.Add(header, "maybe");

        using var response = await http.PatchAsync(new Uri(Url, "/v1/tables/t/rows/1"), body, Cancellation);

        Assert.Equal((status, "{'b':[1,2]}"), ((int)response.StatusCode, await StoredAsync()));
    }

    [Fact]
    public async Task Set_creates_no_parent_that_its_type_could_not_read()
    {
        await StoreAsync("{'shapes':[null],'work':{'city':'Oslo'}}");
        var rows = Client.Table("t", TypeOf<Drawing>(JsonSerializerOptions.Web));
        Action<PatchBuilder<Drawing>>[] patches =
        [
            p => p.Set(x => x.Shapes[0].Sides, 1),
            p => p.Set(x => x.Home.Floor, 1),
        ];
        foreach (var patch in patches)
        {
            var failed = await Assert.ThrowsAsync<RaftClusterException>(() =>
                rows.PatchAsync("1", patch, null, Cancellation)
            );
            Assert.Equal("conflict", failed.Code);
        }

        Assert.Throws<ArgumentException>(() => rows.PatchOperation("1", p => p.Remove(x => x.Work.City)));
        await rows.PatchAsync("1", p => p.Set(x => x.Work.Floor, 1), null, Cancellation);
        Assert.Equal("{'shapes':[null],'work':{'city':'Oslo','floor':1}}", await StoredAsync());
    }

    [Fact]
    public async Task Literal_sets_a_short_if_it_fits()
    {
        await StoreAsync("{}");
        var rows = Client.Table("t", TypeOf<Dictionary<string, short>>(JsonSerializerOptions.Web));

        await rows.PatchAsync("1", p => p.Set(x => x["n"], 5), null, Cancellation);

        Assert.Equal("{'n':5}", await StoredAsync());
        Assert.Throws<ArgumentException>(() => rows.PatchOperation("1", p => p.Set(x => x["n"], 70_000)));
    }

    [Fact]
    public async Task Path_starts_from_what_an_older_row_shows()
    {
        await StoreAsync("{'active':true}", new() { Columns = [_columns[0]] });
        await Client.Tables.AddColumnAsync("t", _columns[2].WithDefault("[{},{}]"), cancellation: Cancellation);
        await Client.Tables.AddColumnAsync("t", _columns[3].OrNull(), cancellation: Cancellation);
        await Client.Tables.AddColumnAsync("t", _columns[4].OrNull(), cancellation: Cancellation);

        await Accounts.PatchAsync(
            "1",
            p => p.Set(x => x.Lines[1].Count, 2).Set(x => x.Notes!["a"], "x").Remove(x => x.Payment!.Amount),
            null,
            Cancellation
        );

        Assert.Equal("{'active':true,'lines':[{},{'count':2}],'notes':{'a':'x'},'payment':null}", await StoredAsync());
    }

    [Fact]
    public async Task Invalid_steps_are_named_and_change_nothing()
    {
        await StoreAsync(Stored, new() { Columns = [.. _columns] });
        (string Step, string Field)[] cases =
        [
            ("'set','path':['active'],'value':1", "active"),
            ("'set','path':['active']", "value"),
            ("'remove','path':['active']", "active"),
            ("'remove','path':['other']", "other"),
            ("'remove','path':[]", "path"),
            ("'remove','path':'/plan'", "path"),
            ("'remove','path':['lines',-1]", "path"),
            ("'set','path':['plan','a'],'value':1", "path"),
            ($"'set','path':['notes'{string.Concat(Enumerable.Repeat(",'a'", 46))}],'value':[[]]", "path"),
            ("'remove','path':['plan'],'checkCase':[1]", "checkCase"),
            ("'add','column':'credits'", "op"),
        ];
        foreach (var (step, field) in cases)
        {
            var body = Encoding.UTF8.GetBytes(
                $"[{{'op':'remove','path':['plan']}},{{'op':{step}}}]".Replace('\'', '"')
            );
            var failed = await Assert.ThrowsAsync<RaftClusterException>(() =>
                Accounts.Rows.PatchAsync("1", body, null, Cancellation)
            );
            Assert.Equal($"[1].{field}", failed.Problem?.Field);
        }

        Action<PatchBuilder<Account>>[] mistakes =
        [
            p => p.Remove(x => x),
            p => p.Set(x => ((Card)x.Payment!).Brand, ""),
            p => p.Set(x => x.Secret, ""),
            p => p.Set(x => x.Lines.Count, 1),
            p => p.Set(x => x.Credits, 1.5),
            p => p.Remove(x => x.Lines[x.Credits]),
            p => p.Remove(x => x.Lines.Last()),
        ];
        Assert.All(mistakes, mistake => Assert.Throws<ArgumentException>(() => Accounts.PatchOperation("1", mistake)));
        Assert.Equal(Stored, await StoredAsync());
    }

    [Fact]
    public async Task Manuals_patches_change_only_what_they_name()
    {
        await StoreAsync("{}");
        await Client.Tables.DefineAsync("customers", new TableDefinition(), cancellation: Cancellation);
        await Client.Table("customers").PutAsync("ben", "{}"u8.ToArray(), null, Cancellation);
        var orders = Client.Table("t", ShopJson.Default.Order);

        await orders.PutAsync("1", new("ada", DateTimeOffset.UnixEpoch, 1), null, Cancellation);
        await TableExamples.CorrectAsync(Client, orders, "1");

        Assert.Equal(
            new Order("ben", DateTimeOffset.UnixEpoch, 10),
            (await orders.GetAsync("1", null, Cancellation)).Row?.Value
        );
    }

    private abstract record Shape(int Sides);

    private sealed record Drawing(Shape[] Shapes, Office Home, Office Work);

    private sealed record Office(int Floor)
    {
        public required string City { get; init; }
    }
}
