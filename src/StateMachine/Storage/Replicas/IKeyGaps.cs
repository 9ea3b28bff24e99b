namespace RaftCluster.StateMachine.Storage.Replicas;

/// <summary>
/// A cache of key ranges that are known to have no records. It saves seeks, which are expensive with long records
/// because they read whole records.
/// </summary>
public interface IKeyGaps
{
    /// <summary>
    /// If a scan of the range would start in a known gap, returns the rest of the range after that gap; otherwise null.
    /// </summary>
    (byte[] From, byte[] To)? Narrow(byte[] first, byte[] beyond, bool descending);

    /// <summary>Records that a range of one partition is empty.</summary>
    void Add(byte[] first, byte[] beyond);
}
