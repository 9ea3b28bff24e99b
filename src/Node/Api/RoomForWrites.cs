using RaftCluster.Node.Configuration;
using RaftCluster.Node.Space;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Whether the leader takes a write, as far as room on disks goes.</summary>
internal static class RoomForWrites
{
    // The reserve of a disk that is not low has room for so much history.
    private const long Harmless = 16 << 20;

    // With room for fewer of the longest rows, a batch of writes of one such row each could fill the disk.
    private const long AmpleRows = 8 * BatchWrite.MaximumItems;

    private const string ToDo =
        "give the disk more room; or delete rows and then drop their history (raftctl compact, POST /v1/compact): "
        + "that still works, and writes go on by themselves once there is room";

    /// <summary>
    /// The refusal of a write that grows while this node's disk is low, or so many voters' disks are that one more could
    /// leave no majority with room. One follower whose disk is low among enough others does not hold up the cluster.
    /// </summary>
    /// <param name="node">This node, which leads.</param>
    /// <param name="transaction">What the write is to propose, not framed.</param>
    /// <param name="removesMany">Whether it may remove more rows than a disk that is not low has room for.</param>
    /// <param name="share">To be disposed when the write is applied or given up.</param>
    /// <returns>Null when it is taken.</returns>
    public static Problem? Refuse(
        NodeServices node, ReadOnlySpan<byte> transaction, bool removesMany, out WritesUnderWay.Share share)
    {
        share = default;
        var room = node.Space?.Look();
        var own = room is { IsLow: true } low
            ? new FullDisk(node.Space!.Node, node.Space.Folder, low.Free, low.Reserve + low.Working)
            : null;
        var others = own is null ? node.Consensus.VotersWithoutRoom : [];
        var hasRoom = own is null && others.Count == 0;
        if (hasRoom && !removesMany)
        {
            // A short transaction can name many large rows.
            var spare = room?.Free - room?.Working ?? long.MaxValue;
            return Growth.MayReplace(transaction, spare < AmpleRows * node.Options.MaxValue ? 0 : spare / 4)
                ? RefuseRemoval(node, transaction, Harmless, out share)
                : null;
        }

        if (!Growth.IsIn(transaction))
        {
            return own is null && !removesMany ? null : RefuseRemoval(node, transaction, least: 0, out share);
        }

        if (hasRoom)
        {
            return RefuseRemoval(node, transaction, Harmless, out share);
        }

        if (own is not null)
        {
            return Full(
                $"the disk of {own.Node}, which leads, has {ByteSize.Show(own.Free)} left for {own.Folder}, below the "
                + $"{ByteSize.Show(own.Needed!.Value)} that the reserve (--disk-reserve) and rewriting its files need; nothing was done: {ToDo}",
                [own]);
        }

        FullDisk[] full = [.. others.Select(voter => new FullDisk(voter.Member.Id, null, voter.Room!.Free, null))];
        return Full(
            $"the disks of {string.Join(" and ", full.Select(disk => $"{disk.Node} ({ByteSize.Show(disk.Free)} left)"))} are below their reserves, "
            + $"which leaves no majority of voters with room; nothing was done: {ToDo}",
            full);
    }

    /// <summary>Why this node has no room to apply so many bytes from another site at once; null when it has.</summary>
    public static string? RefuseMerge(NodeServices node, ReadOnlySpan<byte> transaction, long bytes)
    {
        if (Refuse(node, transaction, removesMany: false, out var share) is { } full)
        {
            return full.Detail;
        }

        share.Dispose();

        // A merged row is stored beside its record, and both pass through temporary files with their history.
        var needed = 12 * bytes;
        return node.Space?.Look() is { } room && needed > Math.Max(Harmless, room.Free)
            ? $"the disk of {node.Space.Node}, which leads, has {ByteSize.Show(room.Free)} left. A transaction has "
                + $"{ByteSize.Show(bytes)} or more with the rows that it replaces, and needs 14 times as much free: "
                + "give the disk more room"
            : null;
    }

    /// <summary>
    /// What is removed row by row stays as history until that is dropped: more of it at once than there is room for would fill the disk.
    /// A part of what is left may always go, so that a disk that is low can be cleared.
    /// </summary>
    private static Problem? RefuseRemoval(
        NodeServices node, ReadOnlySpan<byte> transaction, long least, out WritesUnderWay.Share share)
    {
        share = default;
        if (node.Space is not { } space)
        {
            return null;
        }

        var room = space.Look();
        var free = Math.Max(0, room.Free - node.Store.Unwritten);
        var most = Math.Max(Math.Max((free - room.Working) / 2, free / 8), least);
        using var rows = node.Store.Read();
        return space.UnderWay.TryTake(Growth.Removes(transaction, rows, most), most, out share)
            ? null
            : Full(
                $"the disk of {space.Node}, which leads, has {ByteSize.Show(room.Free)} left for {space.Folder}: "
                + "of rows that are removed or replaced one by one, which stay as history until that is dropped, "
                + $"{ByteSize.Show(most)} may go at once, in all writes together; nothing was done: "
                + "try again, or change less at once, "
                + "and drop history (raftctl compact, POST /v1/compact) before the next",
                [new FullDisk(space.Node, space.Folder, room.Free, room.Reserve + room.Working)]);
    }

    private static Problem Full(string detail, IReadOnlyList<FullDisk> disks) =>
        new(ProblemCode.DiskFull, detail) { Retryable = true, FullDisks = disks };
}
