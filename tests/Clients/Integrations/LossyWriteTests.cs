using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using RaftCluster.Client;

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
}
