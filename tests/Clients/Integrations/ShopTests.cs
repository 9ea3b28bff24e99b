using System.Text;
using RaftCluster.Client;
using RaftCluster.Tests.Client.Examples;

namespace RaftCluster.Tests.Integrations;

/// <summary>The manual's service with customers and orders, on a node.</summary>
public sealed class ShopTests : NodeTests
{
    private static readonly DateTimeOffset _noon = new(2030, 1, 31, 12, 0, 0, TimeSpan.Zero);

    [Fact]
    public async Task Second_customer_with_an_email_is_rejected_with_its_order()
    {
        await using var builder = BuildIndexes();
        await TableExamples.StartAsync(Client);
        var (customers, orders) = await TableExamples.StartAsync(Client);

        Assert.True(await TableExamples.SignUpAsync(Client, "ada", "a@example.com", _noon));
        Assert.False(await TableExamples.SignUpAsync(Client, "eve", "a@example.com", _noon));

        Assert.Equal(1, await orders.CountAsync(new(), cancellation: Cancellation));
        Assert.True(await customers.Indexes.DropAsync("email", Cancellation));
        Assert.Null(await customers.Indexes.GetAsync("email", cancellation: Cancellation));
        Assert.True(await TableExamples.SignUpAsync(Client, "eve", "a@example.com", _noon));
    }

    [Fact]
    public async Task Replaced_definition_outlasts_the_next_start()
    {
        await using var builder = BuildIndexes();
        await TableExamples.StartAsync(Client);

        Assert.IsType<DefineResult.Defined>(await SchemaExamples.ReplaceAsync(Client));
        await TableExamples.StartAsync(Client);

        Assert.Equal(1_000_000L, (await Client.Tables.GetAsync("orders", cancellation: Cancellation))!.MaxRows);
    }

    [Fact]
    public async Task Order_is_paid_once_and_loses_its_reminder()
    {
        await using var builder = BuildIndexes();
        var (_, orders) = await TableExamples.StartAsync(Client);
        await TableExamples.SignUpAsync(Client, "ada", "a@example.com", _noon);
        await PutAsync("reminders/ada/1", "");

        Assert.True(await TableExamples.PayAsync(Client, orders, "ada/1"));
        Assert.False(await TableExamples.PayAsync(Client, orders, "ada/1"));
        Assert.Equal(0, await Client.CountAsync(new(), cancellation: Cancellation));
    }

    [Fact]
    public async Task Orders_come_by_time_in_pages_whatever_their_offsets()
    {
        await using var builder = BuildIndexes();
        var (_, orders) = await TableExamples.StartAsync(Client);
        var transaction = Client.Transaction();
        for (var at = 0; at < 60; at++)
        {
            var placed = _noon.AddMilliseconds(at * 250).ToOffset(TimeSpan.FromHours((at % 7) - 3));
            transaction = transaction.Then(orders.PutOperation($"k{at}", new(at % 2 == 0 ? "ada" : "ben", placed, at)));
        }

        await transaction.CommitAsync(cancellation: Cancellation);
        var since = _noon.AddSeconds(2).ToOffset(TimeSpan.FromHours(5));
        var (first, count) = await TableExamples.NewestAsync(orders, "ada", since, after: null);
        var (second, _) = await TableExamples.NewestAsync(orders, "ada", since, first.Next);

        Assert.Equal(26, count);
        Assert.Equal(
            Enumerable.Range(0, 26).Select(static at => 58m - (2 * at)),
            first.Rows.Concat(second.Rows).Select(static row => row.Value.Total)
        );
        Assert.InRange(first.Scanned.GetValueOrDefault(), 20, 21);
        var same = await Client
            .Transaction()
            .If(orders["k8"].Column("placed", Comparison.Equal, since))
            .If(orders["k8"].Column("placed", Comparison.Equal, since.UtcDateTime))
            .Then(orders["k8"].Delete())
            .CommitAsync(cancellation: Cancellation);
        Assert.True(same.Succeeded);
    }

    [Fact]
    public async Task Column_of_times_is_added_kept_by_an_older_build_and_dropped()
    {
        var older = new TableDefinition
        {
            Columns = [new("n", ColumnType.Number), new Column("at", ColumnType.Text).OrNull()],
        };
        await Client.Tables.DefineAsync(
            "t",
            new TableDefinition { Columns = [new("n", ColumnType.Number)] },
            cancellation: Cancellation
        );
        await Client.Tables.AddColumnAsync("t", Column.Time("at").OrNull(), cancellation: Cancellation);
        await Client.Tables.DefineAsync("t", older, cancellation: Cancellation);
        var json = Encoding.UTF8.GetBytes("""{"n":1,"at":"2030-01-31T13:00:00+01:00"}""");
        await Client.Table("t").PutAsync("a", json, cancellation: Cancellation);

        await Client.Tables.DropColumnAsync("t", "n", cancellation: Cancellation);

        var row = (await Client.Table("t").GetAsync("a", cancellation: Cancellation)).Row!;
        Assert.Equal("""{"at":"2030-01-31T12:00:00.000000Z"}""", row.Text);
    }
}
