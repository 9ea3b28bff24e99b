using Google.Protobuf;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>Converts etcd's <c>key</c> and <c>range_end</c> into key ranges.</summary>
internal static class KeyRanges
{
    /// <summary>
    /// The range: a single key if <paramref name="end"/> is empty, and all keys from <paramref name="key"/> on if it is
    /// one zero byte.
    /// </summary>
    public static KeyRange Of(ByteString key, ByteString end) =>
        end.IsEmpty ? One(key) : new KeyRange(key.Memory, EndOf(end));

    /// <summary>The exclusive end of the range; empty for no bound.</summary>
    public static ReadOnlyMemory<byte> EndOf(ByteString end) => IsOpen(end) ? default : end.Memory;

    /// <summary>Whether an end means no upper bound.</summary>
    public static bool IsOpen(ByteString end) => end.Length == 1 && end[0] == 0;

    /// <summary>The range of a single key. It ends at the next possible key, which has a zero byte appended.</summary>
    public static KeyRange One(ByteString key) => new(key.Memory, (byte[])[.. key.Span, 0]);

    public static bool Overlap(KeyRange left, KeyRange right) => BeginsBefore(left, right) && BeginsBefore(right, left);

    private static bool BeginsBefore(KeyRange range, KeyRange other) =>
        other.End.IsEmpty || range.Start.Span.SequenceCompareTo(other.End.Span) < 0;
}
