namespace RaftCluster.StateMachine.Storage.Copies;

/// <summary>
/// Knows ranges of places without records. A seek reads whole records, so with long ones it is worth saving.
/// </summary>
public interface IKeyGaps
{
    /// <summary>The rest of a range beyond a known gap in which its walk begins; null without such a gap.</summary>
    (byte[] From, byte[] To)? Narrow(byte[] first, byte[] beyond, bool descending);

    /// <summary>Notes that a range of one partition has no record.</summary>
    void Add(byte[] first, byte[] beyond);
}
