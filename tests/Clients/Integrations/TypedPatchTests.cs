using System.Text;
using System.Text.Json.Serialization;
using RaftCluster.Client;

namespace RaftCluster.Tests.Integrations;

/// <summary>The stored row has members called "new", which the type lacks.</summary>
public sealed partial class TypedPatchTests : NodeTests
{
    private const string Stored =
        "{'title':'A','members':[{'name':'eve','new':1},{'name':'ada','new':2}],"
        + "'lead':{'name':'ben','new':3},'notes':{'a':'x','b':'y'},'new':4}";

    private static readonly (Action<Team> Change, string Old, string New)[] _changes =
    [
        (team => team.Members.RemoveAt(0), "{'name':'eve','new':1},", ""),
        (team => team.Members.Add(new() { Name = "kim" }), "}]", "},{'name':'kim'}]"),
        (team => team.Lead.Name = "bob", "ben", "bob"),
        (team => team.Notes.Remove("a"), "'a':'x',", ""),
        (team => team.Notes["b"] = null, "'y'", "null"),
    ];

    private TableClient<Team> Teams => Client.Table("teams", TeamJson.Default.Team);

    [Theory]
    [InlineData("in place")]
    [InlineData("copy")]
    [InlineData("update")]
    public async Task Each_set_of_changes_is_stored_and_nothing_else(string way)
    {
        for (var set = 0; set < 1 << _changes.Length; set++)
        {
            var chosen = _changes.Where((_, at) => ((set >> at) & 1) == 1).ToList();
            var row = await ReadFreshAsync();
            await Teams.Rows.PatchAsync("1", """{"title":"B"}"""u8.ToArray(), cancellation: Cancellation);

            await (
                way == "update"
                    ? (Task)Teams.UpdateAsync("1", Change, cancellationToken: Cancellation)
                    : Teams.PatchAsync(row, Change(way == "copy" ? row.Value with { } : row.Value), null, Cancellation)
            );

            Assert.Equal(
                chosen.Aggregate(
                    Stored.Replace('A', 'B'),
                    (text, one) => text.Replace(one.Old, one.New, StringComparison.Ordinal)
                ),
                await StoredAsync()
            );

            Team Change(Team? team)
            {
                chosen.ForEach(one => one.Change(team!));
                return team!;
            }
        }
    }

    [Fact]
    public async Task Second_patch_of_a_row_can_undo_the_first()
    {
        var row = await ReadFreshAsync();
        row.Value.Lead.Name = "bob";
        await Teams.PatchAsync(row, row.Value, null, Cancellation);
        row.Value.Lead.Name = "ben";
        var renamed = row.Value with { Title = "B" };
        await Teams.PatchAsync(row, renamed, null, Cancellation);

        await Teams.PatchAsync(row with { Value = renamed }, row.Value, null, Cancellation);

        Assert.Equal(Stored, await StoredAsync());
        Assert.Equal(new Row<Team>("1", row.Value, row.Revision, row.Version, null), row);
    }

    [Fact]
    public async Task Null_in_a_dictionary_respects_the_condition_and_a_delete()
    {
        var row = await ReadFreshAsync();
        row.Value.Notes["b"] = null;
        await ReadFreshAsync();

        var stale = await Teams.PatchAsync(
            row,
            row.Value,
            new() { When = Precondition.AtRevision(row.Revision) },
            Cancellation
        );
        await Teams.DeleteAsync("1", cancellation: Cancellation);

        Assert.IsType<PutResult.Refused>(stale);
        Assert.IsType<PutResult.NotFound>(await Teams.PatchAsync(row, row.Value, null, Cancellation));
    }

    [Fact]
    public async Task Patch_with_a_key_can_be_repeated_and_then_undone()
    {
        var row = await ReadFreshAsync();
        var once = new WriteOptions { Idempotency = Idempotency.Key("change") };
        row.Value.Lead.Name = "bob";
        row.Value.Notes["b"] = null;
        await Teams.PatchAsync(row, row.Value with { }, once, Cancellation);

        Assert.IsType<PutResult.Written>(await Teams.PatchAsync(row, row.Value with { }, once, Cancellation));

        row.Value.Lead.Name = "ben";
        row.Value.Notes["b"] = "y";
        await Teams.PatchAsync(
            row,
            row.Value with
            { },
            once with
            {
                Idempotency = Idempotency.Key("undo"),
            },
            Cancellation
        );
        Assert.Equal(Stored, await StoredAsync());
    }

    [Fact]
    public async Task Generated_default_does_not_overwrite_another_writers_value()
    {
        await ReadFreshAsync();
        var tickets = Client.Table("teams", TeamJson.Default.Ticket);
        var row = (await tickets.GetAsync("1", cancellation: Cancellation)).Row!;
        await tickets.Rows.PatchAsync("1", """{"id":"other","day":-1}"""u8.ToArray(), cancellation: Cancellation);
        Ticket.Today++;

        await tickets.PatchAsync(row, row.Value with { Title = "B" }, null, Cancellation);

        var stored = (await tickets.GetAsync("1", cancellation: Cancellation)).Row!.Value;
        Assert.Equal(new Ticket("B") { Id = "other", Day = -1 }, stored);
    }

    [Fact]
    public async Task Table_without_a_leader_takes_a_patch_with_a_nested_null()
    {
        var definition = new TableDefinition
        {
            Leaderless = new(),
            Conflicts = ConflictRule.Merge,
            Columns = [new("title", ColumnType.Text), new("notes", ColumnType.Object)],
        };
        await Client.Tables.DefineAsync("teams", definition, cancellation: Cancellation);
        await Teams.Rows.PutAsync("1", """{"title":"A","notes":{"b":"y"}}"""u8.ToArray(), cancellation: Cancellation);
        var row = (await Teams.GetAsync("1", cancellation: Cancellation)).Row!;
        row.Value.Notes["b"] = null;

        await Teams.PatchAsync(row, row.Value with { Title = "B" }, null, Cancellation);

        Assert.Equal("{'title':'B','notes':{}}", await StoredAsync());
    }

    [Fact]
    public async Task Rows_own_object_undoes_a_copy_and_fills_a_missing_column()
    {
        await ReadFreshAsync();
        var counters = Client.Table("teams", TeamJson.Default.Counter);
        var row = (await counters.GetAsync("1", cancellation: Cancellation)).Row!;
        await counters.PatchAsync(row, row.Value with { Title = "B" }, null, Cancellation);

        await counters.PatchAsync(row, row.Value, null, Cancellation);

        Assert.Equal($"{Stored[..^1]},'count':0}}", await StoredAsync());
    }

    [Fact]
    public async Task Job_that_reads_again_can_repeat_its_patch()
    {
        await ReadFreshAsync();
        var once = new WriteOptions { Idempotency = Idempotency.Key("job") };
        for (var delivery = 0; delivery < 2; delivery++)
        {
            var row = (await Teams.GetAsync("1", cancellation: Cancellation)).Row!;
            row.Value.Lead.Name = "bob";

            Assert.IsType<PutResult.Written>(await Teams.PatchAsync(row, row.Value, once, Cancellation));
        }
    }

    [Fact]
    public async Task Keys_of_a_dictionary_differ_by_their_case()
    {
        var row = await ReadFreshAsync();
        row.Value.Notes["A"] = "z";

        await Teams.PatchAsync(row, row.Value, null, Cancellation);
        Assert.Contains("'a':'x','b':'y','A':'z'", await StoredAsync(), StringComparison.Ordinal);

        await Teams.UpdateAsync("1", Rename, cancellationToken: Cancellation);
        Assert.Contains("'notes':{'B':'y'}", await StoredAsync(), StringComparison.Ordinal);

        static Team Rename(Team? team) => team! with { Notes = new() { ["B"] = "y" } };
    }

    private async Task<Row<Team>> ReadFreshAsync()
    {
        await Client.Tables.DefineAsync("teams", new TableDefinition(), cancellation: Cancellation);
        await Teams.Rows.PutAsync("1", Encoding.UTF8.GetBytes(Stored.Replace('\'', '"')), cancellation: Cancellation);
        return (await Teams.GetAsync("1", cancellation: Cancellation)).Row!;
    }

    private async Task<string> StoredAsync() =>
        (await Teams.Rows.GetAsync("1", cancellation: Cancellation)).Row!.Text.Replace('"', '\'');

    private sealed record Team(string Title, List<Person> Members, Person Lead, Dictionary<string, string?> Notes);

    private sealed record Ticket(string Title)
    {
        public static long Today { get; set; } = 1;

        public string Id { get; set; } = Guid.NewGuid().ToString();

        public long Day { get; set; } = Today;
    }

    private sealed record Counter(string Title, int Count);

    private sealed class Person
    {
        public string? Name { get; set; }
    }

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
        PropertyNameCaseInsensitive = true
    )]
    [JsonSerializable(typeof(Counter))]
    [JsonSerializable(typeof(Ticket))]
    [JsonSerializable(typeof(Team))]
    private sealed partial class TeamJson : JsonSerializerContext;
}
