using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Host;

/// <summary>
/// Keeps the <c>--members</c> of the node's last start with a leader in a small file. It tells an entry that the
/// operator has just edited, which confirms a move, from an outdated one, at whose address a clone may run.
/// </summary>
internal static class LastMembers
{
    public const string FileName = "members.last";

    /// <param name="options">The options with the initial members from the directory, and the final addresses.</param>
    /// <param name="stored">The members that the node knows; null if it is new.</param>
    public static ImmutableArray<Member> FindEdits(NodeOptions options, ClusterConfiguration? stored)
    {
        if (options.SpecifiedAddresses.IsEmpty)
        {
            return [];
        }

        // Without a record, an entry that still has its initial addresses counts as outdated.
        var recorded = Read(options);
        var former = recorded ?? options.Members;

        // But a node that is itself moving has an edited list, even if that leads back to earlier addresses.
        var own = options.SpecifiedAddresses.First(member => member.Id == options.Node);
        if (stored?.Find(own.Id) is { } listed && listed.Member.Peer != own.Peer && recorded?.Contains(own) != false)
        {
            former = [.. stored.Members.Select(member => member.Member)];
        }

        return [.. options.SpecifiedAddresses.Except(former)];
    }

    /// <summary>Stores this start's <c>--members</c>, once the cluster no longer needs its edits.</summary>
    public static async Task RecordAsync(
        NodeOptions options,
        MemberEdits edits,
        TimeProvider time,
        CancellationToken stop
    )
    {
        if (options.SpecifiedAddresses.IsEmpty)
        {
            return;
        }

        while (edits.ArePending)
        {
            await SharedTimer.DelayAsync(SharedTimer.Period, time, stop);
        }

        var list = string.Join(',', options.SpecifiedAddresses.Select(Addresses.Format));
        byte[] content = [.. Encoding.UTF8.GetBytes(list), .. new byte[sizeof(ulong)]];
        SmallFile.WriteChecksum(content);
        try
        {
            _ = await Task.Run(() => SmallFile.Restore(LocalDisk.Instance, PathOf(options), content), stop);
        }
        catch (DiskException)
        {
            // A node must run on a full disk. Its next start records the list.
        }
    }

    private static string PathOf(NodeOptions options) => Path.Combine(options.Data, FileName);

    /// <returns>Null if the file is missing or can't be read.</returns>
    private static ImmutableArray<Member>? Read(NodeOptions options)
    {
        try
        {
            return
                SmallFile.Read(LocalDisk.Instance, PathOf(options)) is { Length: > sizeof(ulong) } content
                && SmallFile.HasValidChecksum(content)
                ? MemberList.Read(Encoding.UTF8.GetString(content, 0, content.Length - sizeof(ulong)), static _ => { })
                : null;
        }
        catch (DiskException)
        {
            return null;
        }
    }
}
