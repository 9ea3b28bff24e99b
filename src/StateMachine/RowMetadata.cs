namespace RaftCluster.StateMachine;

/// <summary>A row without its key and value: its revisions, version and lease.</summary>
/// <param name="Revision">The revision of its last change; 0 when there is no row.</param>
/// <param name="Created">The revision that created it; 0 when there is no row.</param>
/// <param name="Version">How often it was written since; 0 when there is no row.</param>
/// <param name="Lease">The lease it is on; 0 for none.</param>
internal readonly record struct RowMetadata(long Revision, long Created, long Version, long Lease = 0)
{
    public static RowMetadata None => default;

    public bool Exists => Revision > 0;

    /// <summary>The metadata after a write: the next version, or the first of a new row, without a lease.</summary>
    public RowMetadata AfterWrite(long revision) =>
        Exists ? new RowMetadata(revision, Created, Version + 1) : new RowMetadata(revision, revision, 1);
}
