using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Bench.Calls;

/// <summary>Makes all kinds of calls at a cluster of <c>bench gaps</c>, and prints a line for each.</summary>
internal static class ReportRun
{
    private const string Name = "dotnet";

    internal static async Task RunAsync(Uri[] endpoints, CancellationToken stop)
    {
        using var client = new RaftClusterClient(endpoints);
        var changes = new SubscriptionDefinition { Table = "kv", Prefix = $"{Name}/changes/" };
        await client.Subscriptions[Name].DefineAsync(changes, stop);
        await using var callers = new Callers(Name, endpoints, endpoints[1..], Print);
        await Task.Delay(Timeout.InfiniteTimeSpan, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static void Print(string kind, bool isOk, TimeSpan took) =>
        Console.WriteLine(
            string.Create(CultureInfo.InvariantCulture, $"{kind},{(isOk ? "ok" : "failed")},{took.TotalMilliseconds}")
        );
}
