using System.Text.Json;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Replicas;

/// <summary>Starts and ends replicas under load. It throws if a call fails, or a replica stays a member.</summary>
internal static class ChurnRun
{
    private const int Running = 4;
    private const int Kill = 9;
    private const int Terminate = 15;

    public static async Task MeasureAsync(ReplicaCluster cluster, int count, CancellationToken stop)
    {
        await cluster.StartAsync(_ => ServerHost.Loopback, "--forget-replicas", "15s");
        var (term, writes) = (await cluster.Voters.TermAsync(stop), 0);
        var served = await cluster.ReadNearestDuringAsync(async () =>
            writes = await cluster.WriteDuringAsync(
                ChurnAsync(cluster, count, stop),
                256,
                TimeSpan.FromMilliseconds(50)
            )
        );
        var ofReplicas = served.Where(static node => node.Key.StartsWith('r')).ToList();
        var elections = await cluster.Voters.TermAsync(stop) - term;
        ReplicaCluster.Print(
            $"{count} replicas came and went, {count / 2} of them by SIGKILL, and only the voters are members.",
            $"All {writes:N0} writes and {served.Values.Sum():N0} session reads succeeded;",
            $"{ofReplicas.Count} replicas served {ofReplicas.Sum(static node => node.Value):N0} of those.",
            $"Elections: {elections}."
        );
    }

    private static async Task ChurnAsync(ReplicaCluster cluster, int count, CancellationToken stop)
    {
        for (var ended = 0; ended < count; ended++)
        {
            await cluster.GrowAsync(Math.Min(Running, count - ended));
            await cluster.EndOldestAsync(ended % 2 == 0 ? Terminate : Kill);
        }

        await Until.AnsweredAsync(
            "the replicas are forgotten",
            [],
            async () =>
            {
                var members = JsonElement
                    .Parse(await cluster.GetAsync(cluster.Leader, "/v1/members"))
                    .GetProperty("members");
                return members.GetArrayLength() == cluster.Voters.Count ? "forgotten" : null;
            },
            stop
        );
    }
}
