using System.Diagnostics.Metrics;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using RaftCluster.Client;
using RaftCluster.Tests.Client;

namespace RaftCluster.Tests.Integrations;

public sealed class LossyWriteTests : AccountTests
{
    [Fact]
    public async Task Client_without_a_logger_counts_writes_that_may_lose_data()
    {
        await using var services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        var meters = services.GetRequiredService<IMeterFactory>();
        var tables = new List<object?>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == meters && instrument.Name == "raftcluster.client.lossy_writes")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((_, _, tags, _) => tables.Add(tags[0].Value));
        listener.Start();
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [Url],
                Patience = ClientOptions.Patience,
                MeterFactory = meters,
            }
        );
        var accounts = client.Table("t", AccountJson.Default.Account);
        await StoreAsync("{'lines':[{'sku':'a','new':1}],'unused':[]}");

        await SetCountAsync(3);
        await SetCountAsync(4);
        Assert.Equal(["t"], tables);

        var row = (await accounts.GetAsync("1", null, Cancellation)).Row!;
        row.Value.Lines.Clear();
        await accounts.PatchAsync(row, row.Value, new() { Idempotency = Idempotency.Key("own") }, Cancellation);
        Assert.Equal(["t", "t"], tables);

        Task SetCountAsync(int count) =>
            accounts.UpdateAsync(
                "1",
                one => one! with { Lines = [one.Lines[0] with { Count = count }] },
                null,
                Cancellation
            );
    }

    [Theory]
    [InlineData("put")]
    [InlineData("insert")]
    [InlineData("update")]
    [InlineData("transaction")]
    public async Task Write_warns_once_if_a_constant_replaces_an_omitted_value(string call)
    {
        await StoreAsync(
            "{}",
            new()
            {
                Columns =
                [
                    new Column("id", ColumnType.Text).WithDefault("\"uuid\""),
                    new Column("seats", ColumnType.Number).WithDefault(100),
                    new Column("sold", ColumnType.Number).WithDefault(0),
                ],
            }
        );
        using var log = new TelemetryTests.Log();
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [Url],
                Patience = ClientOptions.Patience,
                LoggerFactory = log,
            }
        );
        var shows = client.Table(
            "t",
            TypeOf<Show>(
                new(JsonSerializerOptions.Web) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault }
            )
        );

        await WriteAsync("a", seats: 5);
        await shows.PutAsync("1", new(null, 0, 0), new() { When = Precondition.Absent }, Cancellation);
        Assert.Empty(Warnings());

        await WriteAsync("b", seats: 0);
        await WriteAsync("c", seats: 0);
        Assert.Contains("column seats", Assert.Single(Warnings()), StringComparison.Ordinal);
        var filled = new RangeQuery { Where = [Filter.Number("seats", Comparison.Equal, 100)] };
        Assert.Equal(3, await shows.CountAsync(filled, cancellation: Cancellation));

        List<string> Warnings() => log.Lines.FindAll(line => line.Contains("omitted", StringComparison.Ordinal));

        Task WriteAsync(string key, int seats)
        {
            var show = new Show(Id: null, seats, Sold: 0);
            return call switch
            {
                "put" => shows.PutAsync(key, show, null, Cancellation),
                "insert" => shows.InsertAsync(show, null, Cancellation),
                "update" => shows.UpdateAsync(key, _ => show, null, Cancellation),
                _ => client.Transaction().Then(shows.PutOperation(key, show)).CommitAsync(null, Cancellation),
            };
        }
    }

    private sealed record Show(string? Id, int Seats, int Sold);
}
