using System.Runtime.CompilerServices;
using Amazon.S3.Model;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Features.Backups.S3;

/// <summary>Backups in a bucket of S3, as objects named <c>PREFIX/HISTORY/NAME</c>.</summary>
/// <remarks>
/// HISTORY names one epoch of one cluster. A NAME starts with a prefix that identifies its node, followed by its time,
/// so a bucket lists each node's files together, oldest first.
/// </remarks>
/// <param name="connection">Sends the requests. The store owns it.</param>
internal sealed class S3Store(S3Url url, S3Connection connection) : IBackupStore
{
    public string Location => url.ToString();

    public string? Outage => connection.Outage;

    /// <summary>
    /// The URL of backups that a listing has found below a longer prefix; null for none. The offline commands suggest
    /// it if the given URL has no backups.
    /// </summary>
    public S3Url? NearbyArchive { get; private set; }

    public IBackupStore Below(string name) => new S3Store(url with { Key = url.KeyPrefix + name }, connection);

    public string AddressOf(string history, string name) => $"{Location}/{history}/{name}";

    /// <summary>
    /// Lists the backups page by page. With a <paramref name="start"/>, it jumps over old files. For example, a page
    /// ends among node A's files of March, and only those since June are wanted. The next request then has S3's
    /// <c>start-after</c>, with A's prefix and the first of June.
    /// </summary>
    public async IAsyncEnumerable<ArchivedFile> ListAsync(
        string? history,
        ListingStart? start,
        [EnumeratorCancellation] CancellationToken token
    )
    {
        var request = new ListObjectsV2Request
        {
            BucketName = url.Bucket,
            Prefix = history is null ? url.KeyPrefix : $"{url.KeyPrefix}{history}/",
        };
        var jumps = new Jumps(start);
        do
        {
            var page = await connection.SendAsync(
                Location,
                (client, stop) => client.ListObjectsV2Async(request, stop),
                token
            );
            var objects = page.S3Objects ?? [];
            foreach (var each in objects)
            {
                // KeepsFetched means that the caller also wants the old files that a page has anyway.
                if (!jumps.IsNew(each.Key) || (start is { KeepsFetched: false } && IsTooOld(each.Key)))
                {
                    continue;
                }

                if (Parse(each.Key, each.Size) is { } file)
                {
                    yield return file;
                }
                else
                {
                    NearbyArchive ??= ArchiveOf(each.Key);
                }
            }

            // Ask for the next page, or jump. Without either, the listing is complete.
            request.StartAfter = null;
            request.ContinuationToken = page.IsTruncated == true ? page.NextContinuationToken : null;
            if (
                jumps.AreAllowed
                && request.ContinuationToken is not null
                && objects is [.., var last]
                && IsTooOld(last.Key)
                && Parse(last.Key, last.Size) is { } old
            )
            {
                // The page ends among one node's old files, so the next begins with its recent ones.
                request.StartAfter = $"{url.KeyPrefix}{old.History}/{start!.BeforeFirstOf(old.Prefix)}";
                request.ContinuationToken = null;
                jumps.Last = (From: last.Key, To: request.StartAfter);
            }
        } while ((request.ContinuationToken ?? request.StartAfter) is not null);

        start?.HasSkipped = jumps is { AreAllowed: true, Last: not null };

        bool IsTooOld(string key) => start?.Skips(key.AsSpan(key.LastIndexOf('/') + 1)) == true;
    }

    /// <summary>Lists the objects directly under the archive's URL, where no node puts any.</summary>
    public async Task<List<(string Address, long Bytes)>> ListLooseAsync(CancellationToken token)
    {
        List<(string, long)> found = [];
        var request = new ListObjectsV2Request
        {
            BucketName = url.Bucket,
            Prefix = url.KeyPrefix,
            Delimiter = "/",
        };
        do
        {
            var page = await connection.SendAsync(
                Location,
                (client, stop) => client.ListObjectsV2Async(request, stop),
                token
            );
            var objects = page.S3Objects ?? [];
            var loose = objects.FindAll(each => each.Key.LastIndexOf('/') < url.KeyPrefix.Length);
            found.AddRange(loose.Select(each => ($"{Location}/{each.Key[url.KeyPrefix.Length..]}", each.Size ?? 0)));

            // A server that ignores the delimiter would send the whole archive.
            request.ContinuationToken =
                page.IsTruncated == true && loose.Count == objects.Count ? page.NextContinuationToken : null;
        } while (request.ContinuationToken is not null);

        return found;
    }

    public async Task<long> WriteAsync(
        string address,
        long expectedBytes,
        Func<Stream, Task> write,
        CancellationToken token
    )
    {
        await using var upload = new S3UploadStream(connection, ObjectAt(address), expectedBytes);
        await write(upload);
        await upload.CompleteAsync(token);
        return upload.Length;
    }

    public Stream OpenRead(ArchivedFile file) => OpenRead(file.Address, file.Bytes);

    public Stream OpenRead(string address, long bytes) => new S3DownloadStream(connection, ObjectAt(address), bytes);

    public Task DeleteAsync(ArchivedFile file, CancellationToken token) => DeleteObjectAsync(file.Address, token);

    public async Task<List<string>> ListMarkersAsync(string history, CancellationToken token)
    {
        var request = new ListObjectsV2Request
        {
            BucketName = url.Bucket,
            Prefix = $"{url.KeyPrefix}{history}/{OwnerMarker.Prefix}",
        };
        var page = await connection.SendAsync(
            Location,
            (client, stop) => client.ListObjectsV2Async(request, stop),
            token
        );
        return [.. (page.S3Objects ?? []).Select(each => each.Key.Split('/')[^1]).Where(OwnerMarker.IsName)];
    }

    public Task WriteMarkerAsync(string history, string name, CancellationToken token) =>
        WriteAsync(AddressOf(history, name), expectedBytes: 0, _ => Task.CompletedTask, token);

    public Task DeleteMarkerAsync(string history, string name, CancellationToken token) =>
        DeleteObjectAsync(AddressOf(history, name), token);

    public async Task PrepareAsync(BackupOwner owner, Func<ArchivedFile, bool> isAbandoned, CancellationToken token)
    {
        // One page is enough: this runs before each retry, so the nodes leave few uploads at a time.
        var request = new ListMultipartUploadsRequest
        {
            BucketName = url.Bucket,
            Prefix = $"{url.KeyPrefix}{owner.History}/",
        };
        try
        {
            var page = await connection.SendAsync(
                Location,
                (client, stop) => client.ListMultipartUploadsAsync(request, stop),
                token
            );
            foreach (var upload in page.MultipartUploads ?? [])
            {
                if (Parse(upload.Key, bytes: 0) is { } file && isAbandoned(file))
                {
                    await connection.SendAsync(
                        file.Address,
                        (client, stop) =>
                            client.AbortMultipartUploadAsync(url.Bucket, upload.Key, upload.UploadId, stop),
                        token
                    );
                }
            }
        }
        catch (S3RejectedException)
        {
            // Some servers and policies don't allow this. Unfinished uploads cost space, but harm no backup.
        }
    }

    public void Dispose() => connection.Dispose();

    private async Task DeleteObjectAsync(string address, CancellationToken token)
    {
        try
        {
            await connection.SendAsync(
                address,
                (client, stop) => client.DeleteObjectAsync(url.Bucket, ObjectAt(address).Key, stop),
                token
            );
        }
        catch (FileNotFoundException)
        {
            // All nodes remove the same files, and some servers respond to the second delete with 404.
        }
    }

    private S3Url ObjectAt(string address) => url with { Key = url.KeyPrefix + address[(Location.Length + 1)..] };

    /// <summary>The URL of the archive that has a key of the form PREFIX/HISTORY/NAME; otherwise null.</summary>
    private S3Url? ArchiveOf(string key) =>
        key.Split('/') is [.. var prefix, var history, var name]
        && ArchivedFile.IsHistoryName(history)
        && ArchivedFile.Parse(name, history, bytes: 0) is not null
            ? url with
            {
                Key = string.Join('/', prefix),
            }
            : null;

    private ArchivedFile? Parse(string key, long? bytes) =>
        key.StartsWith(url.KeyPrefix, StringComparison.Ordinal)
        && key[url.KeyPrefix.Length..].Split('/') is [var history, var name]
        && ArchivedFile.IsHistoryName(history)
            ? ArchivedFile.Parse(AddressOf(history, name), history, bytes ?? 0)
            : null;

    /// <summary>
    /// Decides whether a listing may jump. Some servers ignore <c>start-after</c>, and begin again with their first
    /// key. The listing then stops jumping, and drops the repeated keys. Such a server may not sort, so keys are
    /// dropped until the last one before the jump comes again, but never more than were fetched.
    /// </summary>
    private sealed class Jumps(ListingStart? start)
    {
        private int _fetched;
        private int _repeatsLeft;

        public bool AreAllowed { get; private set; } = start is not null;

        /// <summary>The last key before the last jump, and that jump's <c>start-after</c>.</summary>
        public (string From, string To)? Last { get; set; }

        /// <summary>Takes the next key of the listing, and returns false if the server has sent it before.</summary>
        public bool IsNew(string key)
        {
            if (AreAllowed && string.CompareOrdinal(key, Last?.To ?? "") <= 0)
            {
                // The server has ignored the jump.
                (AreAllowed, _repeatsLeft) = (false, _fetched);
            }

            // A restore can't rely on the dates in an archive with this marker.
            var isMisdated = key.EndsWith($"/{MisdatedFiles.Marker}", StringComparison.Ordinal);
            AreAllowed &= !(isMisdated && Last is null && start is { KeepsFetched: true });

            var isNew = _repeatsLeft == 0;
            _repeatsLeft = key == Last?.From ? 0 : Math.Max(0, _repeatsLeft - 1);
            _fetched++;
            return isNew;
        }
    }
}
