using System.Globalization;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Core.Backups;

/// <summary>A backup that is ready to be written. It retains its checkpoint or view until it is disposed.</summary>
internal sealed class PreparedBackup(
    BackupHeader header,
    TokenBucket? rate,
    IDisposable resources,
    Func<BackupWriter, CancellationToken, Task<byte[]>> write
) : IDisposable
{
    /// <summary>The backup's header.</summary>
    public BackupHeader Header => header;

    /// <summary>The default name of its file.</summary>
    public string FileName => NameOf(header);

    /// <summary>Writes it.</summary>
    /// <returns>Its length in bytes, and the SHA-256 of the whole backup.</returns>
    public async Task<(long Bytes, byte[] Hash)> WriteAsync(Stream target, CancellationToken token)
    {
        using var writer = new BackupWriter(target, rate);
        var hash = await write(writer, token).ConfigureAwait(false);
        return (writer.Written, hash);
    }

    /// <inheritdoc/>
    public void Dispose() => resources.Dispose();

    /// <summary>
    /// A name that sorts by epoch, time and revision, and distinguishes an increment from a full backup.
    /// </summary>
    public static string NameOf(BackupHeader header) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{header.Cluster}-{header.Node}-e{header.Epoch}-{header.CreatedAt.UtcDateTime:yyyyMMdd'T'HHmmssfff'Z'}-r{header.Revision}"
                + $"{(header.IsIncrement ? $"-since{header.Since}" : "")}{BackupFormat.Suffix}"
        );
}
