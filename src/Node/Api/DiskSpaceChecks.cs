using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Rejects writes that add data while disks are low on free space. This is an early check: <c>DiskAdmission</c> checks
/// the cost of each write when the leader builds its log entry.
/// </summary>
/// <remarks>
/// A disk is low when its free space is below the sum of two amounts: the reserve, which the operator wants to stay
/// free, and the working space, which the store needs to rewrite its files. Deletes still pass then, so that a client
/// can free space.
/// </remarks>
internal static class DiskSpaceChecks
{
    private const string Advice =
        "give the disk more space; or delete rows and then drop their history (raftctl compact, POST /v1/compact): "
        + "that still works, and writes resume automatically once there is free space";

    /// <summary>Whether <see cref="Reject"/> rejects writes that grow.</summary>
    public static bool IsLow(NodeServices node) => LowDisks(node).Length > 0;

    /// <summary>
    /// Rejects a write that adds data while this node's disk is low, or while so many voters' disks are low that one
    /// more could leave no majority with free space. A single low follower among enough others does not block the
    /// cluster.
    /// </summary>
    /// <param name="node">This node, which leads.</param>
    /// <param name="transaction">The transaction to propose, without its idempotency key and fences.</param>
    /// <returns>Null if the write is accepted.</returns>
    public static Problem? Reject(NodeServices node, ReadOnlySpan<byte> transaction)
    {
        var full = LowDisks(node);
        if (full.Length == 0 || !Growth.MayGrow(transaction))
        {
            return null;
        }

        // Needed is set only for this node's own disk, so this is the case in which the leader itself is low.
        if (full is [{ Needed: { } needed } local])
        {
            return Full(
                $"the disk of {local.Node}, the leader, has {ByteSize.Format(local.Free)} left for {local.Folder}, "
                    + $"below the {ByteSize.Format(needed)} that the reserve (--disk-reserve) and RocksDB's "
                    + $"compaction need; nothing was done: {HandOverAdvice(node)}{Advice}",
                full
            );
        }

        var fullDisks = string.Join(" and ", full.Select(disk => $"{disk.Node} ({ByteSize.Format(disk.Free)} left)"));
        return Full(
            $"the disks of {fullDisks} are below their reserves, "
                + $"which leaves no majority of voters with free space; nothing was done: {Advice}",
            full
        );
    }

    /// <summary>
    /// Checks a merge: the changes that another site (a cluster that shares tables with this one) has sent, which must
    /// be applied at once. Returns why the disks have no space for them, or null.
    /// </summary>
    public static string? RejectMerge(NodeServices node, ReadOnlySpan<byte> transaction, long bytes)
    {
        if (Reject(node, transaction) is { } full)
        {
            return full.Detail;
        }

        // One transaction may use half of the free space beyond the working space, and MaxMerge is a sixth of that. So
        // the bytes need about 12 times as much free space. The message says 14, to be on the safe side.
        return bytes > MaxMerge(node)
            ? $"the disks have too little free space. A transaction has {ByteSize.Format(bytes)} or more with the "
                + "rows that it replaces, and needs 14 times as much free, in addition to the working space: give "
                + "the disks more space"
            : null;
    }

    /// <summary>The maximum number of bytes from another site that the disks can accept at once.</summary>
    /// <remarks>
    /// <c>CostLimit</c> is the disk space that one transaction may use, and each merged byte uses <c>PerMergedByte</c>
    /// bytes of it. The added 1 keeps the result a little below the leader's real limit, so that a site does not
    /// download a transaction that is then rejected.
    /// </remarks>
    public static long MaxMerge(NodeServices node) => node.Consensus.CostLimit / (EntryCost.PerMergedByte + 1);

    /// <summary>The error for a write that a disk had no space for when its log entry was built.</summary>
    public static Problem RejectionOf(Proposal.NoSpace full)
    {
        // With a MaxCost, the disk still accepts smaller writes. Without one, it accepts no write that adds data.
        var left = $"the disk of {full.Node} has {ByteSize.Format(full.Free)} left";
        return Full(
            full.MaxCost is { } max
                ? $"{left}, so one write may delete or replace at most {ByteSize.Format(max)} of rows, because their "
                    + "old versions stay in the history; nothing was done: change fewer rows at once, and compact "
                    + "the history (raftctl compact, POST /v1/compact) between writes"
                : $"{left}, which is below its reserve (--disk-reserve); nothing was done: {Advice}",
            [new FullDisk(full.Node, Folder: null, full.Free, Needed: null)]
        );
    }

    // With automatic failover, the leader hands over by itself.
    private static string HandOverAdvice(NodeServices node) =>
        node.Options.Failover == FailoverMode.Manual
            ? "let a voter with free space lead (raftctl leader transfer); or "
            : "";

    /// <summary>
    /// This node's disk if it is low; otherwise the voters' disks that leave no majority with free space.
    /// </summary>
    private static FullDisk[] LowDisks(NodeServices node)
    {
        if (node.Space?.GetRecent() is { IsLow: true } low)
        {
            return [new FullDisk(node.Space.Node, node.Space.Folder, low.Free, NeededBy(low))];
        }

        return node.Consensus.VotersLowOnSpace is { Count: > 0 } voters
            ?
            [
                .. voters.Select(static voter => new FullDisk(
                    voter.Member.Id,
                    Folder: null,
                    voter.DiskSpace!.Free,
                    Needed: null
                )),
            ]
            : [];
    }

    /// <summary>
    /// The free bytes that a low disk needs: its reserve and its working space. A disk that has regained those stays
    /// low until it reaches a slightly higher threshold, so that its state does not flip with each write.
    /// </summary>
    private static long NeededBy(DiskSpace low) =>
        low.Free < low.Reserve + low.Working
            ? low.Reserve + low.Working
            : Reserve.RecoveryThreshold(low.Reserve, low.Working);

    private static Problem Full(string detail, IReadOnlyList<FullDisk> disks) =>
        new(ProblemCode.DiskFull, detail) { Retryable = true, FullDisks = disks };
}
