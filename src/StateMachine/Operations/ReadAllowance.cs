namespace RaftCluster.StateMachine;

/// <summary>
/// The read budget of one transaction: the total bytes that its reads may return, and the total rows that they may
/// scan.
/// </summary>
internal sealed class ReadAllowance
{
    // What a row costs besides its key, content type and value.
    private const int RowBytes = 64;

    private long _bytesLeft = Transaction.MaximumResultBytes;
    private long _rowsLeft = Transaction.MaximumRowsScanned;

    public long RowsScanned => Transaction.MaximumRowsScanned - _rowsLeft;

    /// <summary>About how many bytes the response has.</summary>
    public long Bytes => Transaction.MaximumResultBytes - _bytesLeft;

    /// <summary>Creates the budget for a standalone range delete, which may scan any number of rows.</summary>
    public static ReadAllowance Unlimited() => new() { _rowsLeft = long.MaxValue };

    /// <summary>Counts one scanned row.</summary>
    /// <param name="returned">The row, when it is part of the response.</param>
    /// <returns>Whether the transaction is still within its budget.</returns>
    public bool TryScan(Row? returned)
    {
        Spend(returned);
        return TryScan(1);
    }

    /// <summary>Counts scanned rows.</summary>
    /// <returns>Whether the transaction is still within its budget.</returns>
    public bool TryScan(long rows)
    {
        _rowsLeft -= rows;
        return _rowsLeft >= 0 && _bytesLeft >= 0;
    }

    /// <summary>Counts a row that is part of the response.</summary>
    public void Spend(Row? row) =>
        _bytesLeft -= row is null ? 0 : RowBytes + row.Key.Length + (row.ContentType?.Length ?? 0) + row.Value.Length;

    /// <summary>The failure if the budget is exceeded; otherwise null.</summary>
    public OperationFailure.Impossible? Overspent() =>
        (_bytesLeft, _rowsLeft) switch
        {
            (< 0, _) => new(FailureKind.ResultTooLarge, "the transaction's reads would answer with more than 4 MiB"),
            (_, < 0) => new(FailureKind.ResultTooLarge, "the transaction's ranges hold more than 1,000,000 rows"),
            _ => null,
        };
}
