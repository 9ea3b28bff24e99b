namespace RaftCluster.StateMachine;

/// <summary>Is told how many bytes of rows were read and rewritten for a request, so that its caller pays.</summary>
public interface IRowMeter
{
    /// <summary>What a row costs that is only counted, so that its length is not known.</summary>
    const int BytesPerKey = 32;

    /// <summary>Charges bytes of rows. Thread-safe.</summary>
    /// <param name="read">The bytes that were read, whether or not a response shows them.</param>
    /// <param name="rewritten">The bytes that are stored again, although the request did not send them.</param>
    void ChargeRows(long read, long rewritten);

    /// <summary>Counts rows that were read, for diagnosis only. Thread-safe.</summary>
    void CountScanned(long rows);
}
