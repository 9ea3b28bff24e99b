using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Features.Backups.Archive;

namespace RaftCluster.Node.Features.Backups;

/// <summary>A backup that is ready to be written. It retains its checkpoint or view until it is disposed.</summary>
internal sealed class PreparedBackup(
    BackupHeader header,
    TokenBucket? rate,
    IDisposable resources,
    Func<BackupWriter, CancellationToken, Task<byte[]>> write
) : IDisposable
{
    private readonly long _preparedAt = Environment.TickCount64;
    private volatile BackupWriter? _writer;

    public BackupHeader Header => header;

    /// <summary>The default name of its file.</summary>
    public string FileName => NameOf(header);

    /// <summary>The length of the store's files in it; 0 for an increment, whose length is not known ahead.</summary>
    public long ExpectedBytes => header.Files.IsDefault ? 0 : header.Files.Sum(file => file.Length);

    /// <summary>How many bytes were written so far. Any thread may ask.</summary>
    public long WrittenBytes => _writer?.Written ?? 0;

    /// <summary>The tick of its last progress.</summary>
    public long ProgressAt => _writer?.WrittenAt ?? _preparedAt;

    /// <inheritdoc cref="RowSnapshot.Revoked"/>
    public CancellationToken Revoked { get; init; }

    /// <summary>
    /// The check of the copy. Writing may begin earlier, but ends only if it passes.
    /// </summary>
    public Task Verified { get; init; } = Task.CompletedTask;

    /// <summary>Writes it.</summary>
    /// <returns>Its length in bytes, and the SHA-256 of the whole backup.</returns>
    public async Task<(long Bytes, byte[] Hash)> WriteAsync(Stream target, CancellationToken token)
    {
        using var writer = new BackupWriter(target, rate);
        _writer = writer;
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(token, Revoked);
        try
        {
            var hash = await write(writer, ending.Token);
            return (writer.Written, hash);
        }
        catch (OperationCanceledException) when (Revoked.IsCancellationRequested)
        {
            throw new IOException(
                "the backup was too slow and was aborted: the node needs the disk space of the old files that the "
                    + "backup kept in use"
            );
        }
    }

    /// <summary>Writes it, encrypted if there are recipients.</summary>
    public async Task WriteAsync(Stream target, AgeRecipients? recipients, CancellationToken token)
    {
        if (recipients is null)
        {
            await WriteAsync(target, token);
            return;
        }

        await using var encrypted = new AgeWriteStream(target, recipients);
        await WriteAsync(encrypted, token);
        await encrypted.CompleteAsync(token);
    }

    public void Dispose() => resources.Dispose();

    /// <summary>
    /// A name that sorts by epoch, time and revision, and distinguishes an increment from a full backup.
    /// </summary>
    public static string NameOf(BackupHeader header, bool isEncrypted = false) =>
        new ArchivedFile(
            Folder: "",
            History: "",
            BackupOwner.Of(header).Prefix,
            header.Kind,
            header.CreatedAt,
            header.Since,
            header.Revision,
            Bytes: 0
        )
        {
            IsEncrypted = isEncrypted,
        }.Name;
}
