using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Leases;

/// <summary>The time of day at which a row's own lease ends, because it was never renewed.</summary>
/// <param name="Created">The revision that created the lease.</param>
/// <param name="Time">In microseconds since 1970 (UTC).</param>
public readonly record struct RowDeadline(long Id, long Created, long Time);

/// <summary>
/// Marks the implicit leases that were never renewed. Their time passes without a leader too, so every node can tell
/// that their rows have expired. A mark is a note, and the marks sort by their deadlines:
/// <code>
/// "deadline", 0x00, time:u64, id:u64 (both big-endian) = the revision that created the lease:i64
/// </code>
/// The first renewal removes the mark, by the withdrawal in a <see cref="LeaseCheckpoint"/>.
/// </summary>
public static class RowDeadlines
{
    private static ReadOnlySpan<byte> Prefix => "deadline\0"u8;

    /// <summary>A lease's deadline; null if it has no mark.</summary>
    public static RowDeadline? Of(IRowReader view, long id)
    {
        if (
            view.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), view.Position.Revision) is not { } row
            || !LeaseRecord.IsImplicit(row.Value.Span)
        )
        {
            return null;
        }

        var time = TimeOf(LeaseRecord.Read(row.Value.Span));
        return view.ReadNote(NoteOf(time, id)).Length > 0 ? new RowDeadline(id, row.Created, time) : null;
    }

    /// <summary>The deadlines up to and including a time, earliest first. They are read lazily.</summary>
    /// <param name="from">The earliest time to look at.</param>
    public static IEnumerable<RowDeadline> Until(IRowReader view, long time, long from = 0) =>
        time < from
            ? []
            : view.ReadNotes(NoteOf(from, id: 0), [.. NoteOf(time, long.MaxValue), 0])
                .Select(static note => new RowDeadline(
                    BinaryPrimitives.ReadInt64BigEndian(note.Name.AsSpan(Prefix.Length + sizeof(long))),
                    BinaryPrimitives.ReadInt64LittleEndian(note.Value),
                    BinaryPrimitives.ReadInt64BigEndian(note.Name.AsSpan(Prefix.Length))
                ));

    /// <summary>
    /// Called before any row is written or removed, when <paramref name="rows"/> has just found it. A lease that is
    /// written again was renewed at one of the sites that share its rows.
    /// </summary>
    /// <remarks>
    /// A deadline that is already past gets no mark. So a reader that has found none up to a view's time need not look
    /// there again.
    /// </remarks>
    internal static void OnWrite(
        IRowChanges rows,
        in RowId row,
        bool existed,
        ReadOnlySpan<byte> value,
        long revision,
        long now
    )
    {
        if (!"$leases"u8.SequenceEqual(row.Table))
        {
            return;
        }

        if (existed)
        {
            Forget(rows, row.Key);
        }
        else if (LeaseRecord.IsImplicit(value) && TimeOf(LeaseRecord.Read(value)) is var time && time > now)
        {
            Span<byte> created = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(created, revision);
            rows.WriteNote(NoteOf(time, LeaseRecord.IdOf(row.Key)), created);
        }
    }

    /// <summary>Removes the mark of the lease that <paramref name="rows"/> has just found under a key.</summary>
    internal static void Forget(IRowChanges rows, ReadOnlySpan<byte> key)
    {
        if (LeaseRecord.IsImplicit(rows.FoundValue))
        {
            rows.WriteNote(NoteOf(TimeOf(LeaseRecord.Read(rows.FoundValue)), LeaseRecord.IdOf(key)), []);
        }
    }

    // For the proxy of another site's lease, this is thousands of years away.
    private static long TimeOf(LeaseRecord lease) =>
        long.CreateSaturating(lease.Created + ((Int128)lease.TtlMs * TimeSpan.MicrosecondsPerMillisecond));

    private static byte[] NoteOf(long time, long id)
    {
        var name = new byte[Prefix.Length + (2 * sizeof(long))];
        Prefix.CopyTo(name);
        BinaryPrimitives.WriteInt64BigEndian(name.AsSpan(Prefix.Length), time);
        BinaryPrimitives.WriteInt64BigEndian(name.AsSpan(Prefix.Length + sizeof(long)), id);
        return name;
    }
}
