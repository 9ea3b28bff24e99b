using Google.Protobuf;

namespace RaftCluster.Cli;

internal enum OtherRows
{
    Keep,

    Delete,
}

/// <summary>The parameters of an import from etcd.</summary>
/// <param name="Prefix">Only keys with this prefix are imported.</param>
/// <param name="To">The prefix that replaces it in the target; null keeps it.</param>
/// <param name="Others">What to do with target rows that etcd does not have; null makes them an error.</param>
/// <param name="SkipsRejected">Whether rows that can't be written are reported and skipped.</param>
/// <param name="EndsWhenEqual">Whether it ends once the target has caught up, or keeps following etcd.</param>
internal sealed record EtcdPlan(string Prefix, string? To, OtherRows? Others, bool SkipsRejected, bool EndsWhenEqual)
{
    private readonly int _prefixLength = System.Text.Encoding.UTF8.GetByteCount(Prefix);

    /// <summary>The key range in etcd.</summary>
    internal EtcdRange Source { get; } = EtcdRange.Of(Prefix);

    internal EtcdRange Target { get; } = EtcdRange.Of(To ?? Prefix);

    internal ByteString KeyOf(ByteString key) =>
        To is null
            ? key
            : ByteString.CopyFrom([.. System.Text.Encoding.UTF8.GetBytes(To), .. key.Span[_prefixLength..]]);

    /// <summary>
    /// Maps a part of the source range to its range in the target. The outer bounds of the source need not have the
    /// prefix, so they map to those of the target instead of through <see cref="KeyOf"/>.
    /// </summary>
    /// <param name="part">The part.</param>
    /// <param name="remaining">The rest of the source range after the part; null if there is none.</param>
    internal EtcdRange TargetOf(EtcdRange part, EtcdRange? remaining) =>
        new(
            part.Start == Source.Start ? Target.Start : KeyOf(part.Start),
            remaining is { } rest ? KeyOf(rest.Start) : Target.End
        );
}
