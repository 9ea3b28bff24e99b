using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Subscriptions;

/// <summary>Claims events and settles them. Until the run's calm phase, it fails some and abandons a few.</summary>
/// <param name="world">What all clients share.</param>
/// <param name="chance">The source of its random choices.</param>
/// <param name="hold">How long it works on a batch. A slow worker holds its claim through elections.</param>
internal sealed class Worker(ClientWorld world, Random chance, TimeSpan hold)
{
    /// <summary>The subscription.</summary>
    public const string Subscription = "taken";

    /// <summary>How long a claim lasts, in seconds.</summary>
    public const int ClaimSeconds = 8;

    private const int MostSettlements = 5;

    /// <summary>Runs until it is cancelled.</summary>
    public async Task RunAsync(CancellationToken calm, CancellationToken stop)
    {
        using var nodes = new AnyNode(world, chance);
        var take = $"{Subscription}/take?worker=w{world.NewProcess()}&most={(hold > TimeSpan.Zero ? 1 : 20)}&wait=1s";
        while (!stop.IsCancellationRequested)
        {
            var asked = world.Journal.Now;
            if (await nodes.SendAsync("POST", take) is { Status: 200 } answer)
            {
                using var json = JsonDocument.Parse(answer.Body);
                await WorkAsync(nodes, json.RootElement, asked, calm);
            }
        }
    }

    private async Task WorkAsync(AnyNode nodes, JsonElement taken, long asked, CancellationToken calm)
    {
        var (got, events) = (world.Journal.Now, taken.GetProperty("events"));
        if (events.GetArrayLength() == 0)
        {
            return;
        }

        await Until.PassedAsync(hold, calm);
        var isAbandoned = !calm.IsCancellationRequested && chance.Next(300) == 0;
        List<DeliveryRecord> records =
        [
            .. events
                .EnumerateArray()
                .Select(one => new DeliveryRecord
                {
                    Subscription = Subscription,
                    Id = one.GetProperty("id").GetString()!,
                    Key = one.GetProperty("key").GetString()!,
                    Revision = one.GetProperty("revision").GetInt64(),
                    Begin = got,
                    End = world.Journal.Now,
                    ClaimedUntil = asked + (ClaimSeconds * 1_000_000),
                    Done = !isAbandoned && (calm.IsCancellationRequested || chance.Next(20) > 0),
                }),
        ];
        records.ForEach(world.Journal.Add);
        var done = string.Join(',', records.Where(one => one.Done).Select(one => $"\"{one.Id}\""));
        var again = string.Join(',', records.Where(one => !one.Done).Select(one => $"{{\"id\":\"{one.Id}\"}}"));
        var body = $$"""{"claim":{{taken.GetProperty("claim")}},"done":[{{done}}],"again":[{{again}}]}""";
        for (var tries = 0; tries < MostSettlements && !isAbandoned; tries++)
        {
            if (await nodes.SendAsync("POST", $"{Subscription}/settle", body) is not null)
            {
                return;
            }
        }
    }
}
