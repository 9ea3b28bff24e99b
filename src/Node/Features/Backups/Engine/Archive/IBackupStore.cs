namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// Where scheduled backups are stored: a folder or a bucket. Thread-safe. Every failure is an
/// <see cref="IOException"/> or an <see cref="UnauthorizedAccessException"/>.
/// </summary>
/// <remarks>
/// The files are grouped by history, which is one epoch of one cluster, and has a name of the form
/// <c>CLUSTER-CLUSTERID-eEPOCH</c>. A marker is an empty file whose name says which cluster writes those files.
/// Segments are the small, frequent files that save new revisions between two backups.
/// </remarks>
internal interface IBackupStore : IDisposable
{
    /// <summary>The folder's path, or the bucket's URL.</summary>
    string Location { get; }

    /// <summary>The failure that a long upload is waiting out; null for none.</summary>
    string? Outage => null;

    /// <summary>The path or URL that a new file gets.</summary>
    string AddressOf(string history, string name);

    /// <summary>Lists backups in any order, without holding the segments in memory. Other files are left out.</summary>
    /// <param name="history">Their history; null for all.</param>
    /// <param name="start">Which of them are recent enough; null for all.</param>
    IAsyncEnumerable<ArchivedFile> ListAsync(string? history, ListingStart? start, CancellationToken token);

    /// <summary>Stores a file, which becomes visible only after its last byte.</summary>
    /// <param name="expectedBytes">An estimate of its length; 0 if there is none.</param>
    /// <returns>Its length.</returns>
    Task<long> WriteAsync(string address, long expectedBytes, Func<Stream, Task> write, CancellationToken token);

    /// <summary>A store below this one, which this one's listings ignore. The caller must not dispose of it.</summary>
    IBackupStore Below(string name);

    /// <summary>Opens a file. A bucket starts to fetch it at once, and reports a failure at the first read.</summary>
    Stream OpenRead(ArchivedFile file);

    /// <summary>Deletes a file, if it exists.</summary>
    Task DeleteAsync(ArchivedFile file, CancellationToken token);

    /// <summary>Lists the names of a history's markers.</summary>
    Task<List<string>> ListMarkersAsync(string history, CancellationToken token);

    /// <summary>Stores a marker. Several nodes may do that at once.</summary>
    Task WriteMarkerAsync(string history, string name, CancellationToken token);

    /// <summary>Deletes a marker, if it exists.</summary>
    Task DeleteMarkerAsync(string history, string name, CancellationToken token);

    /// <summary>Makes the store ready for a node's writes, and removes the unfinished ones that a crash left.</summary>
    /// <param name="owner">The node and its history.</param>
    /// <param name="isAbandoned">Whether nobody writes an unfinished file any more.</param>
    Task PrepareAsync(BackupOwner owner, Func<ArchivedFile, bool> isAbandoned, CancellationToken token);
}
