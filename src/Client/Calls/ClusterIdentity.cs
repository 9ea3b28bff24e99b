using System.Buffers;
using System.Buffers.Binary;
using System.Buffers.Text;

namespace RaftCluster.Client;

/// <summary>The cluster that a response came from. Nodes put it into their session tokens.</summary>
/// <param name="Id">By default a hash of the first members, so two clusters with equal options have the same.</param>
/// <param name="NonceOrEpoch">
/// Distinguishes clusters with the same id. It is 30 bits of the nonce, a random number that a new cluster draws. A
/// cluster without one (restored, recovered, or stored without a nonce) has its epoch here, which counts its
/// restores and recoveries. Null from a node without data, which does not know the nonce yet.
/// </param>
internal readonly record struct ClusterIdentity(ulong Id, int? NonceOrEpoch)
{
    /// <summary>Names the cluster that a request is meant for. Any other one rejects the request.</summary>
    internal const string Header = "RaftCluster-Incarnation";

    /// <summary>The epoch before any restore. A node also sends it until it knows the nonce.</summary>
    private const int FirstEpoch = 1;

    // A token begins with format:u8, id:u64, nonce or epoch:i32 and revision:i64.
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

        var id = BinaryPrimitives.ReadUInt64BigEndian(head[1..]);
        var nonceOrEpoch = BinaryPrimitives.ReadInt32BigEndian(head[9..]);
        var revision = BinaryPrimitives.ReadInt64BigEndian(head[13..]);
        var isFromEmptyNode = nonceOrEpoch == FirstEpoch && revision == 0;
        return new(id, isFromEmptyNode ? null : nonceOrEpoch);
    }

    /// <summary>The value for <see cref="Header"/>, which the API calls the cluster's incarnation.</summary>
    internal string ToHeader() => NonceOrEpoch is { } known ? $"{Id:x16}-{known:x8}" : $"{Id:x16}";

    /// <summary>Whether both may be the same cluster. An unknown nonce matches any.</summary>
    internal bool Matches(ClusterIdentity? other) =>
        other is { } that
        && Id == that.Id
        && (NonceOrEpoch is null || that.NonceOrEpoch is null || NonceOrEpoch == that.NonceOrEpoch);
}
