using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Asks every voter, at the start of a backup, for its time and for whether its replica of each table may have lost
/// writes. The responses can be counted while some are still missing.
/// </summary>
internal sealed class VoterPings
{
    /// <summary>A task for each voter, with a response for each table; null if the voter did not respond.</summary>
    private readonly Task<ReplicaResponse[]?>[] _voters;

    public VoterPings(ReplicaNodes members, ReplicaServer server, Table[] tables)
    {
        var pings = Array.ConvertAll(tables, table => ReplicaRequest.ForTable(ReplicaRequestKind.Ping, table.Created));
        _voters =
            tables.Length == 0
                ? []
                :
                [
                    .. members.Nodes.Select(node =>
                        server.RequestAsync(node, pings, CancellationToken.None, PeerChannel.CopyReads)
                    ),
                ];
    }

    /// <summary>Completes when each voter has responded, or its request has failed.</summary>
    public Task WhenAllEnded() => Task.WhenAll(_voters);

    public Task[] Pending() => [.. _voters.Where(voter => !voter.IsCompleted)];

    /// <summary>How many voters have responded so far, and have lost no writes of a table.</summary>
    /// <param name="tableIndex">The table's index among those that the constructor got.</param>
    public int CountUsableReplicas(int tableIndex) =>
        _voters.Count(voter =>
            voter is { IsCompletedSuccessfully: true, Result: { } responses }
            && responses[tableIndex].Completeness != Completeness.Incomplete
        );

    /// <summary>Waits for all voters, and returns the earliest of their times; 0 if none has responded.</summary>
    public async Task<long> SlowestClockAsync(CancellationToken stop) =>
        (await Task.WhenAll(_voters).WaitAsync(stop))
            .OfType<ReplicaResponse[]>()
            // Each of a voter's responses has its time, so the first will do.
            .Select(responses => PingReply.Of(responses[0]).Time)
            .DefaultIfEmpty()
            .Min();
}
