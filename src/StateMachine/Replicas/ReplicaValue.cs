using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Replicas;

/// <summary>
/// The content of a <see cref="Versions.RowVersion"/> in a table without a leader: the row's JSON, after a head with
/// its creation time, write count and expiry.
/// <code>
/// content = kind:u8, by kind:
///   stays (0)          = created:i64, writes:u32, value (to the end)
///   expires (1)        = created:i64, writes:u32, time to live:i64 (ms), value
///   changed expiry (2) = moved:i64 (big-endian), created:i64, writes:u32, time to live:i64 (ms), value
/// </code>
/// A delete has an empty content.
/// </summary>
/// <remarks>
/// <c>moved</c> is <see cref="ExpiryChangedAt"/>. A change of only the expiry is no new write, so the version keeps its
/// stamp (time and writer). Two replicas can then have different contents for one stamp, and a merge keeps the greater
/// bytes. The layout makes that the later change: kind 2 sorts after the others, and then <c>moved</c> decides.
/// </remarks>
/// <param name="Created">The time of the write that created the row; 0 when it is unknown.</param>
/// <param name="Writes">How often the row was written since, as far as its last writer knew.</param>
/// <param name="TtlMs">
/// How long after its stamp it expires; 0 for never. It can be negative: if a wrong clock has pushed the row's stamps
/// an hour ahead, a write that is to last one minute expires 59 minutes before its stamp.
/// </param>
/// <param name="Value">The row as JSON.</param>
public readonly record struct ReplicaValue(long Created, uint Writes, long TtlMs, ReadOnlyMemory<byte> Value)
{
    private const byte Stays = 0;
    private const byte Expires = 1;
    private const byte HasChangedExpiry = 2;

    /// <summary>
    /// The first byte of a content without a head, which is plain JSON. A merged row without branches has that if
    /// its update outlived a later delete.
    /// </summary>
    private const byte Headless = (byte)'{';

    /// <summary>
    /// When a request last changed only its expiry, in microseconds since 1970; 0 if its own write has set the expiry.
    /// A patch that keeps the row's expiry may store here when that was set, so that a later change still wins.
    /// </summary>
    public long ExpiryChangedAt { get; init; }

    /// <summary>
    /// When a version with this content and stamp time expires, in microseconds since 1970; null for never.
    /// </summary>
    public long? ExpiryOf(long time) => TtlMs == 0 ? null : time + (1000 * TtlMs);

    /// <summary>
    /// Returns a copy that expires at <paramref name="expiry"/> (null for never), for a version with the stamp time
    /// <paramref name="time"/>.
    /// </summary>
    public ReplicaValue WithExpiry(long? expiry, long time)
    {
        if (expiry is not { } end)
        {
            return this with { TtlMs = 0 };
        }

        // The times are in microseconds. A TTL of 0 ms would mean never, so it becomes 1.
        var ttl = (end - time) / 1000;
        return this with { TtlMs = ttl == 0 ? 1 : ttl };
    }

    public byte[] Encode()
    {
        var kind = this switch
        {
            { ExpiryChangedAt: not 0 } => HasChangedExpiry,
            { TtlMs: not 0 } => Expires,
            _ => Stays,
        };
        var content = GC.AllocateUninitializedArray<byte>(HeadLengthOf(kind) + Value.Length);
        var writer = new SpanWriter(content);
        writer.U8(kind);
        if (kind == HasChangedExpiry)
        {
            // Big-endian, so that a later change has the greater bytes.
            writer.I64(BinaryPrimitives.ReverseEndianness(ExpiryChangedAt));
        }

        writer.I64(Created);
        writer.U32(Writes);
        if (kind != Stays)
        {
            writer.I64(TtlMs);
        }

        writer.Bytes(Value.Span);
        writer.AssertFull();
        return content;
    }

    public static bool IsReadable(ReadOnlySpan<byte> content) =>
        content switch
        {
            [Headless, ..] => true,
            [<= HasChangedExpiry and var kind, ..] => content.Length >= HeadLengthOf(kind),
            _ => false,
        };

    /// <summary>Reads the content of a version that is no delete.</summary>
    /// <exception cref="ExpectationException">The content is damaged.</exception>
    public static ReplicaValue Read(ReadOnlyMemory<byte> content)
    {
        var span = content.Span;
        Expect.That(IsReadable(span), "a version of a leaderless row must have a valid header");
        if (span[0] == Headless)
        {
            return new ReplicaValue(Created: 0, Writes: 1, TtlMs: 0, content);
        }

        var reader = new SpanReader(span, "content of a leaderless row");
        var kind = reader.U8("kind");
        var moved = kind == HasChangedExpiry ? (long)reader.U64BigEndian("moved") : 0;
        return new ReplicaValue(
            reader.I64("created"),
            reader.U32("writes"),
            kind == Stays ? 0 : reader.I64("time to live"),
            content[reader.Offset..]
        )
        {
            ExpiryChangedAt = moved,
        };
    }

    private static int HeadLengthOf(byte kind)
    {
        const int KindCreatedAndWrites = sizeof(byte) + sizeof(long) + sizeof(uint);
        var ttlLength = kind == Stays ? 0 : sizeof(long);
        var movedLength = kind == HasChangedExpiry ? sizeof(long) : 0;
        return KindCreatedAndWrites + ttlLength + movedLength;
    }
}
