using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Subscriptions;

/// <summary>Runs two subscriptions to the lists: one with competing workers, and one with a webhook.</summary>
/// <param name="world">What all clients share.</param>
/// <param name="chance">The source of their random choices.</param>
/// <param name="pushes">Whether the nodes can reach this process's loopback address.</param>
internal sealed class Subscribers(ClientWorld world, Random chance, bool pushes) : IDisposable
{
    /// <summary>What nodes need for it.</summary>
    public static readonly string[] NodeOptions = ["--webhook-allow", "127.0.0.1"];

    /// <summary>A subscription whose position stands still for so long in a healed cluster is stuck.</summary>
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan _pace = TimeSpan.FromMilliseconds(300);

    private readonly AnyNode _nodes = new(world, new Random(chance.Next()));
    private readonly Receiver? _receiver = pushes ? new(world.Journal, new Random(chance.Next())) : null;
    private readonly List<string> _names = [];
    private readonly CancellationTokenSource _calm = new();
    private readonly CancellationTokenSource _end = new();
    private Task _watching = Task.CompletedTask;
    private Task _working = Task.CompletedTask;

    /// <summary>Defines the subscriptions before the first write, and starts the workers and the receiver.</summary>
    /// <exception cref="HarnessException">The cluster takes no definition.</exception>
    public async Task BeginAsync()
    {
        // No event becomes a dead letter: its key stops, and the end of the run resumes it.
        var retries = string.Join(',', Enumerable.Repeat("\"100ms\"", 9));
        var common = $"\"prefix\":\"{DeliveryCheck.Prefix}\",\"onFailure\":\"stop\",\"retries\":[{retries}]";
        await DefineAsync(Worker.Subscription, $$"""{{{common}},"claimFor":"{{Worker.ClaimSeconds}}s"}""");
        List<Func<CancellationToken, CancellationToken, Task>> parts =
        [
            .. ((int[])[0, 0, Worker.ClaimSeconds - 3]).Select(seconds =>
                (Func<CancellationToken, CancellationToken, Task>)
                    new Worker(world, new Random(chance.Next()), TimeSpan.FromSeconds(seconds)).RunAsync
            ),
        ];
        if (_receiver is not null)
        {
            var push = $$"""{"url":"{{_receiver.Url}}","most":4,"timeout":"5s"}""";
            await DefineAsync(Receiver.Subscription, $$"""{{{common}},"push":{{push}}}""");
            parts.Add(_receiver.RunAsync);
        }

        _working = Task.WhenAll(parts.Select(part => Task.Run(() => part(_calm.Token, _end.Token))));
        _watching = Task.Run(WatchAsync);
    }

    /// <summary>Lets the subscriptions catch up, once all is healed and the writers have ended.</summary>
    /// <exception cref="HarnessException">No node tells a subscription's progress.</exception>
    public async Task CatchUpAsync()
    {
        await _calm.CancelAsync();
        await _watching;
        var written = world.Journal.Records.OfType<Operation>().Max(operation => operation.Revision) ?? 0;
        foreach (var name in _names)
        {
            ProgressRecord? last = null;
            while (last is null || (!last.Lost && last.Next <= written))
            {
                var before = last?.Next ?? -1;
                var hasMoved = await Until.IsAsync(
                    _bound,
                    async () =>
                    {
                        await _nodes.SendAsync("POST", $"{name}/resume");
                        last = await AskAsync(name) ?? last;
                        return last?.Next > before;
                    }
                );
                if (!hasMoved)
                {
                    break;
                }
            }

            world.Journal.Add(
                last is not null
                    ? last with
                    {
                        Awaited = written,
                    }
                    : throw new HarnessException($"no node tells the progress of {name}: {_nodes.LastFailure}")
            );
        }

        await EndAsync();
    }

    /// <summary>Leaves some events unfinished, once the workers and the receiver have ended.</summary>
    public async Task LeaveBacklogAsync()
    {
        // The retries of a push would write progress while the nodes are compared.
        if (
            _names.Contains(Receiver.Subscription)
            && !await Until.IsAsync(
                _bound,
                async () => await _nodes.SendAsync("POST", $"{Receiver.Subscription}/pause") is { Status: < 300 }
            )
        )
        {
            throw new HarnessException($"{Receiver.Subscription} can't be paused: {_nodes.LastFailure}");
        }

        using var client = new BacklogClient(world, chance);
        await client.LeaveAsync();
    }

    /// <summary>Stops the workers and the receiver after their current work.</summary>
    public async Task EndAsync()
    {
        await _calm.CancelAsync();
        await _end.CancelAsync();
        await Task.WhenAll(_watching, _working);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _nodes.Dispose();
        _receiver?.Dispose();
        _calm.Dispose();
        _end.Dispose();
    }

    private async Task DefineAsync(string name, string definition)
    {
        if (
            !await Until.IsAsync(
                _bound,
                async () => await _nodes.SendAsync("PUT", name, definition) is { Status: < 300 }
            )
        )
        {
            throw new HarnessException($"the subscription {name} can't be defined: {_nodes.LastFailure}");
        }

        _names.Add(name);
    }

    private async Task WatchAsync()
    {
        while (!_calm.IsCancellationRequested)
        {
            foreach (var name in _names)
            {
                await AskAsync(name);
            }

            await Until.PassedAsync(_pace, _calm.Token);
        }
    }

    private async Task<ProgressRecord?> AskAsync(string name)
    {
        if (await _nodes.SendAsync("GET", name) is not { Status: 200 } answer)
        {
            return null;
        }

        using var json = JsonDocument.Parse(answer.Body);
        var progress = new ProgressRecord
        {
            Subscription = name,
            At = world.Journal.Now,
            Next = json.RootElement.GetProperty("next").GetInt64(),
            Lost = json.RootElement.GetProperty("state").ValueEquals("lost"),
        };
        world.Journal.Add(progress);
        return progress;
    }
}
