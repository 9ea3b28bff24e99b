using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Client;
using RaftCluster.Tests.Client.Examples;

namespace RaftCluster.Tests.Integrations;

public sealed partial class TypedTableTests : NodeTests
{
    [Fact]
    public async Task Typed_rows_are_put_and_read_in_a_transaction_paged_and_counted()
    {
        await Client.Tables.DefineAsync("users", new TableDefinition(), cancellation: Cancellation);
        var users = Client.Table("users", ExampleJson.Default.User);
        var (ada, nobody) = (users.GetOperation("a"), users.GetOperation("z"));

        var result = await Client
            .Transaction()
            .If(users["a"].Absent())
            .Then(users.PutOperation("a", new("Ada", 1)), users.PutOperation("b", new("null", 2)), ada, nobody)
            .CommitAsync(cancellation: Cancellation);
        var query = new RangeQuery { Where = [Filter.Text("name", Comparison.GreaterOrEqual, "A")], PageSize = 1 };
        var first = await users.ListPageAsync(query, cancellation: Cancellation);
        var second = await users.ListPageAsync(query, first.Next, cancellation: Cancellation);

        Assert.Equal(new User("Ada", 1), result.Of(ada)!.Value);
        Assert.Null(result.Of(nobody));
        Assert.Equal(("Ada", "null"), (Assert.Single(first.Rows).Value.Name, Assert.Single(second.Rows).Value.Name));
        Assert.Equal(2, await users.CountAsync(query, cancellation: Cancellation));
    }

    [Fact]
    public async Task Context_that_would_read_only_nulls_throws_and_names_the_cause()
    {
        await Client.Tables.DefineAsync("users", new TableDefinition(), cancellation: Cancellation);
        var users = Client.Table("users", PlainJson.Default.User);
        await users.Rows.PutAsync("camel", """{"x":{"Name":1},"name":"Ada"}"""u8.ToArray(), cancellation: Cancellation);
        await users.Rows.PutAsync("mixed", """{"logins":1,"Name":"Ada"}"""u8.ToArray(), cancellation: Cancellation);

        var wrong = await Assert.ThrowsAsync<JsonException>(() => users.GetAsync("camel", cancellation: Cancellation));

        Assert.Contains("has 'name', and User expects 'Name'", wrong.Message, StringComparison.Ordinal);
        Assert.Equal(new User("Ada", 0), (await users.GetAsync("mixed", cancellation: Cancellation)).Row!.Value);
    }

    [Fact]
    public async Task Typed_rows_are_sorted_but_only_untyped_ones_may_lack_columns()
    {
        await Client.Tables.DefineAsync("users", new TableDefinition(), cancellation: Cancellation);
        var users = Client.Table("users", ExampleJson.Default.User);
        await users.PutAsync("a", new("Ada", 10), cancellation: Cancellation);
        await users.PutAsync("b", new("Ben", 9), cancellation: Cancellation);
        var sorted = new RangeQuery { Sort = "logins", PageSize = 1 };
        var names = sorted with { Columns = ["name"] };

        var whole = await users.ListAsync(sorted, cancellation: Cancellation).ToListAsync(Cancellation);
        var part = await users.Rows.ListPageAsync(names, cancellation: Cancellation);

        Assert.Equal("b a", string.Join(' ', whole.Select(row => row.Key)));
        Assert.Equal("""{"name":"Ben"}""", Assert.Single(part.Rows).Text);
        await Assert.ThrowsAsync<ArgumentException>(() => users.ListPageAsync(names, cancellation: Cancellation));
        Assert.Throws<ArgumentException>(() => Operation.Range("users", sorted));
    }

    [JsonSerializable(typeof(User))]
    private sealed partial class PlainJson : JsonSerializerContext;
}
