using System.Buffers;
using System.Buffers.Binary;
using System.Buffers.Text;

namespace RaftCluster.Client;

/// <summary>The cluster that a response came from. Nodes of every release put it into their session tokens.</summary>
/// <param name="Id">By default a hash of the first members, so two clusters with equal options have the same.</param>
/// <param name="Mark">The random number that tells such clusters apart; null from a node without data.</param>
internal readonly record struct ClusterIdentity(ulong Id, int? Mark)
{
    /// <summary>Names the cluster that a request is meant for. Any other one rejects the request.</summary>
    internal const string Header = "RaftCluster-Incarnation";

    // A token begins with format:u8, id:u64, mark or epoch:i32 and revision:i64.
    private const int HeadBytes = 21;
    private const int HeadLength = HeadBytes / 3 * 4;

    /// <summary>Returns null for a text that is no session token.</summary>
    internal static ClusterIdentity? Of(string? token)
    {
        Span<byte> head = stackalloc byte[HeadBytes];
        if (
            token is not { Length: > HeadLength }
            || Base64Url.DecodeFromChars(token.AsSpan(0, HeadLength), head, out _, out _) is not OperationStatus.Done
        )
        {
            return null;
        }

        var mark = BinaryPrimitives.ReadInt32BigEndian(head[9..]);
        var isEmpty = mark == 1 && BinaryPrimitives.ReadInt64BigEndian(head[13..]) == 0;
        return new(BinaryPrimitives.ReadUInt64BigEndian(head[1..]), isEmpty ? null : mark);
    }

    internal string ToHeader() => Mark is { } mark ? $"{Id:x16}-{mark:x8}" : $"{Id:x16}";

    internal bool Matches(ClusterIdentity? other) =>
        Id == other?.Id && (Mark is null || other.Value.Mark is null || Mark == other.Value.Mark);
}
