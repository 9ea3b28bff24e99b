using System.Diagnostics;
using System.Globalization;
using System.Net;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Leaderless;

/// <summary>
/// Kills each node in turn while four clients write through the others, and compares the slowest request after the kill
/// with the slowest before it.
/// </summary>
/// <param name="servers">The cluster.</param>
/// <param name="work">The clients' requests.</param>
/// <param name="window">How long requests are timed before a kill, and after it.</param>
internal sealed class KillRun(IFailoverServers servers, Work work, TimeSpan window)
{
    private const int Clients = 4;

    private readonly Rows _rows = new(10_000, 32, 256);

    /// <summary>Measures some kills, and prints a line for each.</summary>
    /// <returns>The exit code: 1 when a request failed.</returns>
    public async Task<int> MeasureAsync(int kills, TimeSpan warmUp, CancellationToken stop)
    {
        await servers.StartAsync(stop);
        var failed = 0;
        Console.WriteLine("killed     requests  failed  slowest before  slowest after");
        for (var kill = 0; kill < kills; kill++)
        {
            var leader = await servers.LeaderAsync(stop);
            var victim = (leader + kill) % servers.Nodes.Count;
            var role = leader == victim ? "leader" : "follower";
            var (before, after) = await KillAsync(victim, warmUp, stop);
            var bad = before.Concat(after).Count(request => !request.IsGood);
            failed += bad;
            Console.WriteLine(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{role, -9}{before.Count + after.Count, 10}{bad, 8}{Slowest(before), 13:0.0} "
                        + $"ms{Slowest(after), 12:0.0} ms"
                )
            );
            servers.Start(victim);
            await servers.ReadyAsync(stop);
        }

        return failed > 0 ? 1 : 0;
    }

    private static double Slowest(List<Timed> requests) =>
        requests
            .Select(request => Stopwatch.GetElapsedTime(request.Sent, request.Answered).TotalMilliseconds)
            .DefaultIfEmpty(double.NaN)
            .Max();

    private async Task<(List<Timed> Before, List<Timed> After)> KillAsync(
        int victim,
        TimeSpan warmUp,
        CancellationToken stop
    )
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var living = servers.Nodes.Where((_, at) => at != victim).ToList();
        var clients = Enumerable
            .Range(0, Clients)
            .Select(client => StartAsync(living[client % living.Count], client, end.Token))
            .ToList();
        await Task.Delay(warmUp, stop);
        var begun = Stopwatch.GetTimestamp();
        await Task.Delay(window, stop);
        var killed = Stopwatch.GetTimestamp();
        await servers.Process(victim).DisposeAsync();
        await Task.Delay(window, stop);
        await end.CancelAsync();
        var requests = (await Task.WhenAll(clients))
            .SelectMany(client => client)
            .Where(request => request.Answered > begun)
            .ToList();
        return (
            requests.FindAll(request => request.Answered < killed),
            requests.FindAll(request => request.Answered >= killed)
        );
    }

    private async Task<List<Timed>> StartAsync(IPEndPoint node, int client, CancellationToken end)
    {
        using var connection = servers.Dialect.Open(node, work, _rows, slots: 1);
        return await Task.Factory.StartNew(
            () => Send(connection, client, end),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
    }

    private List<Timed> Send(IConnection connection, int client, CancellationToken end)
    {
        var requests = new List<Timed>(100_000);
        for (var row = client; !end.IsCancellationRequested; row = (row + Clients) % _rows.Count)
        {
            var sent = Stopwatch.GetTimestamp();
            connection.Send(0, row);
            requests.Add(new Timed(sent, connection.Receive().Good, Stopwatch.GetTimestamp()));
        }

        return requests;
    }

    private sealed record Timed(long Sent, bool IsGood, long Answered);
}
