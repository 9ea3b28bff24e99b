namespace RaftCluster.Node.Api;

/// <summary>
/// Decides which writes that read a few single rows are measured before they are proposed. The measurement reads each
/// row a second time, and matters only if a row is long. So while rows are short, it takes a sample.
/// </summary>
/// <remarks>A burst on a long row passes at most <see cref="Interval"/> writes that were not measured.</remarks>
internal sealed class RowLengthSampler
{
    /// <summary>While rows are short, one of this many writes is measured.</summary>
    public const int Interval = 16;

    /// <summary>At the start and after a long row, all writes are measured until this many had short rows.</summary>
    public const int ShortInARow = 256;

    private int _shortInARow;
    private uint _writes;

    public bool ShouldMeasure() =>
        Volatile.Read(ref _shortInARow) < ShortInARow || Interlocked.Increment(ref _writes) % Interval == 0;

    public void Record(bool isLong)
    {
        if (isLong)
        {
            Volatile.Write(ref _shortInARow, 0);
        }
        else if (Volatile.Read(ref _shortInARow) < ShortInARow)
        {
            Interlocked.Increment(ref _shortInARow);
        }
    }
}
