using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>The part of consensus that partition placement needs.</summary>
internal interface IPlacementLog
{
    bool IsLeader { get; }

    ValueTask<Proposal> ProposeAsync(ReadOnlyMemory<byte> transaction, CancellationToken cancellation);
}

internal sealed class PlacementLog(IConsensus consensus) : IPlacementLog
{
    public bool IsLeader => consensus.Leadership.Role == Role.Leader;

    public ValueTask<Proposal> ProposeAsync(ReadOnlyMemory<byte> transaction, CancellationToken cancellation) =>
        consensus.ProposeAsync(transaction, Durability.Quorum, cancellation);

    /// <summary>
    /// Waits until this node has applied all that is committed; false if no leader could be confirmed.
    /// </summary>
    public async Task<bool> CatchUpAsync(CancellationToken cancellation) =>
        await ReadBarrier.WaitAsync(consensus, cancellation) is not null;
}
