namespace RaftCluster.StateMachine.Storage;

/// <summary>Charges the rows that are read to a request.</summary>
internal sealed partial class RowReader
{
    /// <summary>Short rows are added up to this many bytes, because each charge takes a lock.</summary>
    private const int MaxUnchargedBytes = 4 << 10;

    private IRowMeter? _meter;
    private long _unchargedBytes;

    public void ChargeTo(IRowMeter meter) => _meter = meter;

    private Row Metered(Row row)
    {
        AddBytesRead(row.Key.Length + row.Value.Length);
        return row;
    }

    private void AddBytesRead(long bytes)
    {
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
            _unchargedBytes = 0;
        }
    }
}
