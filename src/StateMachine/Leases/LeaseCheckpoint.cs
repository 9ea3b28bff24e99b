namespace RaftCluster.StateMachine.Leases;

/// <summary>The time at which a lease ends unless it is renewed.</summary>
/// <param name="Created">The revision that created the lease, whose id may be used again.</param>
/// <param name="Ms">
/// The time on the <see cref="LeaseClock"/>; 0 withdraws the saved deadline, and the lease's mark in
/// <see cref="RowDeadlines"/>.
/// </param>
public readonly record struct LeaseDeadline(long Id, long Created, long Ms);

/// <summary>
/// Saves how far the leader has counted, for the next leader. A deadline is saved once, and later checkpoints only
/// advance the clock. Both are notes, so that counting makes no revision.
/// </summary>
public sealed record LeaseCheckpoint(LeaseClock Clock, IReadOnlyList<LeaseDeadline> Deadlines)
{
    /// <summary>A lease's saved deadline in milliseconds; null if it has none in this epoch.</summary>
    public static long? DeadlineOf(IRowReader rows, long id, long epoch)
    {
        var reader = new SpanReader(rows.ReadNote(NoteOf(LeaseRecord.KeyOf(id))), "lease deadline");
        return !reader.AtEnd && reader.I64("epoch") == epoch ? reader.I64("deadline") : null;
    }

    /// <summary>Removes the deadline of the lease that has this key.</summary>
    internal static void Forget(IRowChanges rows, ReadOnlySpan<byte> key)
    {
        if (rows.LeaseClock.Term != 0)
        {
            rows.WriteNote(NoteOf(key), []);
        }
    }

    /// <summary>Applies an encoded checkpoint in an entry of a term.</summary>
    internal static void Apply(IRowChanges rows, ReadOnlySpan<byte> checkpoint, long term)
    {
        var reader = new SpanReader(checkpoint, "lease checkpoint");
        var (last, clock) = (rows.LeaseClock, LeaseClock.Decode(reader.Slice(LeaseClock.Length, "clock")));

        // A delayed checkpoint could bring back a deadline that a renewal has withdrawn since.
        if (clock.Term != term || clock.Sequence <= last.Sequence)
        {
            return;
        }

        rows.LeaseClock = clock;
        Span<byte> note = stackalloc byte[2 * sizeof(long)];
        while (!reader.AtEnd)
        {
            var key = LeaseRecord.KeyOf(reader.I64("lease"));
            var (created, deadline) = (reader.I64("revision"), reader.I64("deadline"));
            if (rows.Find("$leases"u8, key).Created == created)
            {
                var writer = new SpanWriter(note);
                writer.I64(clock.Epoch);
                writer.I64(deadline);
                rows.WriteNote(NoteOf(key), deadline == 0 ? [] : note);

                // Below state version 11 there is no mark, so this needs no rule of its own.
                if (deadline == 0)
                {
                    RowDeadlines.Forget(rows, key);
                }
            }
        }
    }

    internal byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.Bytes(Clock.Encode());
        foreach (var (id, created, ms) in Deadlines)
        {
            writer.WriteNumbers(id, created, ms);
        }

        return writer.End();
    }

    private static byte[] NoteOf(ReadOnlySpan<byte> key) => [.. "lease:"u8, .. key];
}
