using RaftCluster.Bench.Report;

namespace RaftCluster.Bench.Servers;

/// <summary>
/// Waits for servers to finish the background work that a load caused, so that it is charged to them and does not slow
/// the next round.
/// </summary>
internal static class Settling
{
    private const int MostLooks = 100;

    /// <summary>Idle servers use less than this share of a processor.</summary>
    private const double Idle = 0.15;

    private static readonly TimeSpan _look = TimeSpan.FromMilliseconds(200);

    /// <summary>Waits until the servers are idle, for 20 s at most.</summary>
    public static async Task SettleAsync(this IServers servers, CancellationToken stop)
    {
        for (var looks = 0; looks < MostLooks; looks++)
        {
            var before = Processor.Read(servers.ProcessIds, []);
            await Task.Delay(_look, stop);
            if (Processor.Read(servers.ProcessIds, []).Since(before).Servers < Idle * _look.TotalSeconds)
            {
                return;
            }
        }
    }
}
