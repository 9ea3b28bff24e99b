namespace RaftCluster.StateMachine;

/// <summary>What the reads of one transaction may answer with, and how many rows they may go through, together.</summary>
internal sealed class ReadAllowance
{
    // What a row costs besides its key, content type and value.
    private const int RowBytes = 64;

    private long _bytesLeft = Transaction.MaximumResultBytes;
    private long _rowsLeft = Transaction.MaximumRowsWalked;

    /// <summary>How many rows were gone through.</summary>
    public long Walked => Transaction.MaximumRowsWalked - _rowsLeft;

    /// <summary>About how many bytes the answer has.</summary>
    public long Bytes => Transaction.MaximumResultBytes - _bytesLeft;

    /// <summary>Makes one for a range delete that stands alone, which may have any number of rows.</summary>
    public static ReadAllowance Unlimited() => new() { _rowsLeft = long.MaxValue };

    /// <summary>Counts one row that a range goes through.</summary>
    /// <param name="answered">The row, when it is part of the answer.</param>
    /// <returns>Whether it was still allowed.</returns>
    public bool Walk(Row? answered)
    {
        Spend(answered);
        return Walk(1);
    }

    /// <summary>Counts rows that a range goes through.</summary>
    /// <returns>Whether they were still allowed.</returns>
    public bool Walk(long rows)
    {
        _rowsLeft -= rows;
        return _rowsLeft >= 0 && _bytesLeft >= 0;
    }

    /// <summary>Counts a row that is part of the answer.</summary>
    public void Spend(Row? row) =>
        _bytesLeft -= row is null ? 0 : RowBytes + row.Key.Length + (row.ContentType?.Length ?? 0) + row.Value.Length;

    /// <summary>Why the transaction can't go on; null when it can.</summary>
    public OperationFailure.Impossible? Overspent() => (_bytesLeft, _rowsLeft) switch
    {
        ( < 0, _) => new(FailureKind.ResultTooLarge, "the transaction's reads would answer with more than 4 MiB"),
        (_, < 0) => new(FailureKind.ResultTooLarge, "the transaction's ranges hold more than 1,000,000 rows"),
        _ => null,
    };
}
