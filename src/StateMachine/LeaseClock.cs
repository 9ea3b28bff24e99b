namespace RaftCluster.StateMachine;

/// <summary>
/// A reading of the clock on which the deadlines of leases are saved. Each leader continues it from the last saved
/// reading by its own monotonic clock. So it never runs faster than real time, and stands still without a leader.
/// </summary>
/// <param name="Epoch">
/// The cluster's epoch. A restore may have lost renewals, so the deadlines of an earlier epoch do not count.
/// </param>
/// <param name="Term">The term of the leader that read it; 0 if none has yet.</param>
/// <param name="Sequence">Orders that leader's readings.</param>
/// <param name="Ms">The time, in milliseconds.</param>
public readonly record struct LeaseClock(long Epoch, long Term, long Sequence, long Ms)
{
    internal const int Length = 4 * sizeof(long);

    internal static ReadOnlySpan<byte> Note => "lease-clock"u8;

    /// <summary>The last saved reading.</summary>
    public static LeaseClock Of(IRowReader rows) => Decode(rows.ReadNote(Note));

    internal static LeaseClock Decode(ReadOnlySpan<byte> note)
    {
        var reader = new SpanReader(note, "lease clock");
        return note.IsEmpty
            ? default
            : new(reader.I64("epoch"), reader.I64("term"), reader.I64("sequence"), reader.I64("time"));
    }

    internal byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.WriteNumbers(Epoch, Term, Sequence, Ms);
        return writer.End();
    }
}
