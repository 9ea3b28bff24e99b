using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Client;

namespace RaftCluster.Tests.Integrations;

/// <summary>What a new row has of the values that its serializer omits.</summary>
public sealed partial class OmittedValueTests : AccountTests
{
    private static readonly TableDefinition _shows = new()
    {
        Columns =
        [
            new Column("id", ColumnType.Text).WithDefault("\"uuid\""),
            new Column("plan", ColumnType.Text).WithDefault("\"trial\""),
            new Column("seats", ColumnType.Number).WithDefault(100),
            new Column("open", ColumnType.Boolean).WithDefault(true),
        ],
    };

    [Theory]
    [InlineData("put")]
    [InlineData("insert")]
    [InlineData("update")]
    [InlineData("transaction")]
    public async Task False_and_zero_are_stored_and_a_null_or_an_id_gets_the_default(string call)
    {
        await Client.Tables.DefineAsync("t", _shows, cancellation: Cancellation);
        var shows = Client.Table("t", ShowJson.Default.Show);

        await WriteAsync(call, shows, new Show(Guid.Empty, Plan: null, Seats: 0, Open: false));

        var stored = (await shows.ListAsync(new(), null, Cancellation).SingleAsync(Cancellation)).Value;
        Assert.Equal(new Show(stored.Id, "trial", 0, false), stored);
        Assert.NotEqual(Guid.Empty, stored.Id);
    }

    [Theory]
    [InlineData("put")]
    [InlineData("insert")]
    [InlineData("update")]
    public async Task Table_may_lack_an_omitted_column_that_reads_the_same(string call)
    {
        await Client.Tables.DefineAsync("t", _shows, cancellation: Cancellation);
        var shows = Client.Table("t", ShowJson.Default.NewerShow);

        await Assert.ThrowsAsync<RaftClusterException>(() => WriteAsync(call, shows, new() { Listed = false }));
        await WriteAsync(call, Client.Table("t", ShowJson.Default.SoldShow), new() { Plan = null });

        var stored = (await shows.Rows.ListAsync(new(), null, Cancellation).SingleAsync(Cancellation)).Text;
        Assert.EndsWith("\"plan\":\"trial\",\"seats\":0,\"open\":true}", stored, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Property_that_is_never_written_stays_out_of_the_row()
    {
        await StoreAsync("{'name':'a','visits':7,'price':{'amount':3}}");
        var guests = Client.Table("t", TypeOf<Guest>(JsonSerializerOptions.Web));

        await guests.UpdateAsync("1", _ => new() { Name = "b" }, null, Cancellation);
        await guests.PutAsync("2", new() { Name = "c", Password = "secret" }, null, Cancellation);

        Assert.Equal("{'name':'b','visits':7,'price':{'amount':3}}", await StoredAsync());
        Assert.Equal("{'name':'c'}", await StoredAsync("2"));
    }

    [Fact]
    public async Task Context_writes_values_of_type_object()
    {
        await StoreAsync("{}");

        await Client.Table("t", ShowJson.Default.Labelled).PutAsync("1", new(Label: "a"), null, Cancellation);

        Assert.Equal("{'label':'a'}", await StoredAsync());
    }

    private Task WriteAsync<T>(string call, TableClient<T> table, T value) =>
        call switch
        {
            "put" => table.PutAsync("1", value, null, Cancellation),
            "insert" => table.InsertAsync(value, null, Cancellation),
            "update" => table.UpdateAsync("1", _ => value, null, Cancellation),
            _ => Client.Transaction().Then(table.PutOperation("1", value)).CommitAsync(null, Cancellation),
        };

    internal sealed record Show(Guid Id, string? Plan, int Seats, bool Open);

    internal sealed record NewerShow
    {
        public bool Listed { get; init; } = true;
    }

    internal sealed record SoldShow
    {
        public string? Plan { get; init; } = "free";

        public int Seats { get; init; }

        public int Sold { get; init; }
    }

    internal sealed record Labelled(object Label);

    private readonly record struct Price(int Amount);

    private sealed record Guest
    {
        public string? Name { get; init; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWriting)]
        public string? Password { get; init; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWriting)]
        public int Visits { get; init; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWriting)]
        public Price Price { get; init; }
    }

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault
    )]
    [JsonSerializable(typeof(Show))]
    [JsonSerializable(typeof(NewerShow))]
    [JsonSerializable(typeof(SoldShow))]
    [JsonSerializable(typeof(Labelled))]
    internal sealed partial class ShowJson : JsonSerializerContext;
}
