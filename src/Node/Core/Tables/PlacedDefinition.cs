using System.Numerics;
using System.Text.Json;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Core.Tables;

/// <summary>The facts about the cluster that a table's replica counts are validated against.</summary>
/// <param name="Voters">How many voters it has.</param>
/// <param name="Members">How many of its members have a weight.</param>
/// <param name="MayPlace">Whether all members know placed tables.</param>
internal readonly record struct ClusterSize(int Voters, int Members, bool MayPlace);

/// <summary>The part of a definition that places a table on some members: <c>n</c> and <c>partitions</c>.</summary>
internal static class PlacedDefinition
{
    /// <summary>The greatest <c>n</c>.</summary>
    public const int MostCopies = 15;

    private const int UsualPartitions = 256;
    private const string Anew =
        "make a new table, and copy the rows with 'raftctl row list OLD --json | raftctl import - --table NEW'";

    /// <summary>Reads <c>n</c>.</summary>
    public static Fault? ReadCopies(JsonElement json, out int? n)
    {
        n = json.ValueKind switch
        {
            JsonValueKind.String when json.GetString()!.Equals("all", StringComparison.OrdinalIgnoreCase) =>
                LeaderlessSettings.All,
            JsonValueKind.Number when WholeNumber.IntOf(json) is >= 1 and var count => count,
            _ => null,
        };
        return n is null ? new Fault("", "is a number of replicas, from 1 on; without it every voter has a replica") : null;
    }

    /// <summary>Reads <c>partitions</c>.</summary>
    public static Fault? ReadPartitions(JsonElement json, out int partitions)
    {
        partitions = WholeNumber.IntOf(json) ?? 0;
        return BitOperations.IsPow2(partitions) && partitions <= CopyKey.MostPartitions
            ? null
            : new Fault(
                "", $"is a power of two from 1 to {CopyKey.MostPartitions}; without it there are {UsualPartitions}");
    }

    /// <summary>
    /// Decides whether a table is placed, and rejects replica counts and quorums that the cluster is too small for.
    /// </summary>
    /// <param name="before">The table's current settings; null for a new table.</param>
    /// <param name="cluster">The cluster.</param>
    /// <param name="wanted">The requested settings; on return, those to store.</param>
    public static Fault? Decide(LeaderlessSettings? before, ClusterSize cluster, ref LeaderlessSettings wanted)
    {
        var isPlaced = before is null ? wanted.N > 0 && cluster.MayPlace : before.Partitions > 0;
        if ((isPlaced ? CheckPlaced(before, cluster, wanted) : CheckOfVoters(before, cluster, wanted)) is { } fault)
        {
            return fault;
        }

        var partitions = before?.Partitions ?? (wanted.Partitions > 0 ? wanted.Partitions : UsualPartitions);
        wanted = isPlaced
            ? wanted with { N = wanted.N ?? before!.N, Partitions = partitions }
            : wanted with { N = null };

        // A table on all voters may keep the quorums that it had before the cluster shrank.
        var (copies, what) = isPlaced ? (wanted.N!.Value, "which is n") : (cluster.Voters, "the number of voters");
        if (wanted.W > copies && (isPlaced || wanted.W != before?.W))
        {
            return new Fault("leaderless.w", $"is at most {copies}, {what}");
        }

        return wanted.R > copies && (isPlaced || wanted.R != before?.R)
            ? new Fault("leaderless.r", $"is at most {copies}, {what}")
            : null;
    }

    private static Fault? CheckPlaced(LeaderlessSettings? before, ClusterSize cluster, LeaderlessSettings wanted) =>
        wanted switch
        {
            { N: LeaderlessSettings.All } =>
                new Fault("leaderless.n", $"can't become all, since the table is placed: state a number, or {Anew}"),
            { N: > MostCopies } when cluster.Members >= MostCopies => new Fault("leaderless.n", $"is at most {MostCopies}"),
            { N: { } n } when n > cluster.Members && n > (before?.N ?? 0) => new Fault(
                "leaderless.n", $"is at most {cluster.Members}, the number of members with a weight: add members first"),
            { Partitions: > 0 } when before is not null && wanted.Partitions != before.Partitions => new Fault(
                "leaderless.partitions", $"can't change: it is {before.Partitions}. For another number, {Anew}"),
            _ => null,
        };

    private static Fault? CheckOfVoters(LeaderlessSettings? before, ClusterSize cluster, LeaderlessSettings wanted)
    {
        if (wanted.Partitions == 0 && (wanted.N is null or LeaderlessSettings.All || wanted.N == cluster.Voters))
        {
            return null;
        }

        var place = wanted.Partitions > 0 ? "leaderless.partitions" : "leaderless.n";
        if (before is not null)
        {
            return new Fault(
                place, $"can't place this table, of which each of the {cluster.Voters} voters has a replica: {Anew}");
        }

        return wanted.N > 0
            ? new Fault(
                place,
                $"needs state version 5 to place a table; until all members have that, n is {cluster.Voters}, the "
                + $"number of voters")
            : new Fault(place, "goes with a number as n: without one, every voter has all rows");
    }
}
