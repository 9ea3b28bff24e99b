using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Sites;

/// <summary>Runs the <see cref="FailoverDrill"/> against real sites, beside their other clients.</summary>
internal sealed class SiteFailovers(IReadOnlyList<Site> sites, SiteUsers users, SiteLinks links, Random chance)
{
    private const int Interruptions = 6;

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan _stay = TimeSpan.FromSeconds(1.5);

    private readonly FailoverDrill _drill = new(
        [.. sites.Select(static site => site.Name)],
        users.SendAsync,
        UntilAsync
    );

    public int Grants => _drill.Grants;

    /// <summary>Reverses the commands at random moments, and restarts the second site in the middle of one.</summary>
    public async Task PlannedAsync()
    {
        await _drill.PrepareAsync();
        await WhileClaimingAsync(async () =>
        {
            for (var turn = 0; turn < Interruptions; turn++)
            {
                await Task.Delay(chance.Next(400));
                await _drill.InterruptAsync(chance);
            }

            await Task.WhenAll(_drill.FailOverAsync(isForced: false), RestartSoonAsync());
        });

        async Task RestartSoonAsync()
        {
            await Task.Delay(chance.Next(100));
            await sites[1].RestartAsync();
        }
    }

    /// <summary>Fails over and back as planned, under clients that retry and hold locks.</summary>
    public async Task<BalancedClients> CycleAsync(int cycles)
    {
        var clients = new BalancedClients(sites);
        await clients.RunAsync(_drill, cycles);
        return clients;
    }

    /// <summary>The first site goes on writing while it is cut off.</summary>
    public Task ForcedAsync()
    {
        _drill.BeginDoubt();
        return WhileClaimingAsync(() =>
            links.IsolateAsync(
                sites[0],
                async () =>
                {
                    await _drill.FailOverAsync(isForced: true);
                    await Task.Delay(_stay);
                }
            )
        );
    }

    public async Task<IReadOnlyCollection<Violation>> JudgeAsync() =>
        Grants > 0 ? await _drill.JudgeAsync() : throw new HarnessException("no key was granted during the failover");

    private static async Task UntilAsync(Func<Task<string?>> step)
    {
        string? obstacle = null;
        if (!await Until.IsAsync(_bound, async () => (obstacle = await step()) is null))
        {
            throw new HarnessException(obstacle!);
        }
    }

    private async Task WhileClaimingAsync(Func<Task> failOver)
    {
        using var end = new CancellationTokenSource();
        var clients = Enumerable.Range(0, 2 * sites.Count).Select(_ => ClaimAsync(new Random(chance.Next()))).ToList();
        try
        {
            await failOver();
            await _drill.AwaitStandbyAsync();
            await Task.Delay(_stay);
            await _drill.FailBackAsync();
        }
        finally
        {
            await end.CancelAsync();
            await Task.WhenAll(clients);
        }

        async Task ClaimAsync(Random own)
        {
            while (!end.IsCancellationRequested)
            {
                await _drill.ClaimAsync(own);
                await Until.PassedAsync(TimeSpan.FromMilliseconds(own.Next(10, 90)), end.Token);
            }
        }
    }
}
