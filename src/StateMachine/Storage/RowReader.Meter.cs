namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class reads rows from a snapshot of the store. This part reports the bytes that were read to a meter, so that
/// they count against the limits of the request's caller. The read methods add their bytes here, and disposing the
/// reader charges the rest.
/// </content>
internal sealed partial class RowReader
{
    /// <summary>Short rows are added up to this many bytes, because each charge takes a lock.</summary>
    private const int MaxUnchargedBytes = 4 << 10;

    private IRowMeter? _meter;
    private long _unchargedBytes;
    private long _uncountedRows;

    /// <summary>Sets the meter. Without one, reads are free.</summary>
    public void ChargeTo(IRowMeter meter) => _meter = meter;

    /// <summary>Counts a row's bytes, and returns the row.</summary>
    private Row Metered(Row row)
    {
        AddBytesRead(row.Key.Length + row.Value.Length);
        return row;
    }

    private void AddBytesRead(long bytes, long rows = 1)
    {
        _uncountedRows += rows;
        _unchargedBytes += bytes;
        if (_unchargedBytes >= MaxUnchargedBytes)
        {
            ChargeBytesRead();
        }
    }

    private void ChargeBytesRead()
    {
        if (_unchargedBytes > 0)
        {
            _meter?.ChargeRows(_unchargedBytes, rewritten: 0);
            _meter?.CountScanned(_uncountedRows);
            (_unchargedBytes, _uncountedRows) = (0, 0);
        }
    }
}
