using RaftCluster.Node.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Whether the leader takes a write, as far as room on disks goes.</summary>
internal static class RoomForWrites
{
    // The reserve of a disk that is not low has room for so much history.
    private const long Harmless = 16 << 20;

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
    /// <returns>Null when it is taken.</returns>
    public static Problem? Refuse(NodeServices node, ReadOnlySpan<byte> transaction, bool removesMany = false)
    {
        var room = node.Space?.Look();
        var own = room is { IsLow: true } low
            ? new FullDisk(node.Space!.Node, node.Space.Folder, low.Free, low.Reserve + low.Working)
            : null;
        var others = own is null ? node.Consensus.VotersWithoutRoom : [];
        var hasRoom = own is null && others.Count == 0;
        if (hasRoom && !removesMany)
        {
            // A short transaction can name many large rows.
            return Growth.MayReplace(transaction, (room?.Free - room?.Working) / 4 ?? long.MaxValue)
                ? RefuseRemoval(node, transaction, Harmless)
                : null;
        }

        if (!Growth.IsIn(transaction))
        {
            return own is null && !removesMany ? null : RefuseRemoval(node, transaction, least: 0);
        }

        if (hasRoom)
        {
            return RefuseRemoval(node, transaction, Harmless);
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
    public static string? RefuseStaged(NodeServices node, long bytes)
    {
        // A merged row is stored beside its record, and both pass through temporary files with their history.
        var needed = 16 * bytes;
        return node.Space?.Look() is { } room && needed > Math.Max(Harmless, room.Free)
            ? $"the disk of {node.Space.Node}, which leads, has {ByteSize.Show(room.Free)} left. A transaction of "
                + $"{ByteSize.Show(bytes)} or more needs 18 times its length free: give the disk more room"
            : null;
    }

    /// <summary>
    /// What is removed row by row stays as history until that is dropped: more of it at once than there is room for would fill the disk.
    /// A part of what is left may always go, so that a disk that is low can be cleared.
    /// </summary>
    private static Problem? RefuseRemoval(NodeServices node, ReadOnlySpan<byte> transaction, long least)
    {
        if (node.Space is not { } space)
        {
            return null;
        }

        var room = space.Look();
        var free = Math.Max(0, room.Free - node.Store.Unwritten);
        var most = Math.Max(Math.Max((free - room.Working) / 2, free / 8), least);
        using var rows = node.Store.Read();
        return Growth.Removes(transaction, rows, most) <= most
            ? null
            : Full(
                $"the disk of {space.Node}, which leads, has {ByteSize.Show(room.Free)} left for {space.Folder}: "
                + "of rows that are removed or replaced one by one, which stay as history until that is dropped, "
                + $"{ByteSize.Show(most)} may go at once; nothing was done: change less at once, "
                + "and drop history (raftctl compact, POST /v1/compact) before the next",
                [new FullDisk(space.Node, space.Folder, room.Free, room.Reserve + room.Working)]);
    }

    private static Problem Full(string detail, IReadOnlyList<FullDisk> disks) =>
        new(ProblemCode.DiskFull, detail) { Retryable = true, FullDisks = disks };
}
