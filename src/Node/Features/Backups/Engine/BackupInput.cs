using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Features.Backups.Archive;

namespace RaftCluster.Node.Features.Backups;

/// <summary>A backup to read: a local file or an object in a bucket, in clear or encrypted.</summary>
/// <param name="Name">Its path or URL.</param>
/// <param name="OpenStream">Opens its stored bytes.</param>
internal sealed record BackupInput(string Name, long Bytes, Func<Stream> OpenStream, AgeIdentities Identities)
{
    /// <summary>What the header must say, if the file was chosen by its name.</summary>
    public ArchivedFile? Expected { get; private init; }

    /// <summary>A file that the user has named.</summary>
    public static BackupInput Of(string path, AgeIdentities? identities = null) =>
        new(
            path,
            File.Exists(path) ? new FileInfo(path).Length : 0,
            () => OpenFile(path),
            identities ?? AgeIdentities.None
        );

    /// <summary>A file of an archive.</summary>
    public static BackupInput Of(IBackupStore store, ArchivedFile file, AgeIdentities identities) =>
        new(file.Address, file.Bytes, () => store.OpenRead(file), identities) { Expected = file };

    /// <summary>Opens a local file for one sequential read.</summary>
    /// <exception cref="BackupException">The path is not that of a file.</exception>
    public static Stream OpenFile(string path) =>
        Platform.Configuration.FilePathCheck.Validate(path) is { } wrong
            ? throw new BackupException(wrong, ExitCode.DataFolder)
            : new FileStream(
                path,
                FileMode.Open,
                FileAccess.Read,
                FileShare.Read,
                bufferSize: 1,
                FileOptions.SequentialScan
            );

    /// <summary>Opens the backup and reads its header.</summary>
    /// <param name="opened">A result of <see cref="OpenStream"/>, which the reader then owns; null to call it.</param>
    /// <exception cref="BackupException">It is damaged, is not what its name says, or no key fits.</exception>
    public BackupReader Open(Stream? opened = null)
    {
        var reader = BackupReader.Open(AgeReadStream.Open(opened ?? OpenStream(), Name, Identities), Name);
        if (Expected?.Matches(reader.Header) == false)
        {
            reader.Dispose();
            throw FaultyFile.Error(
                Name,
                $"does not match its file name: it contains {PreparedBackup.NameOf(reader.Header)} of "
                    + BackupOwner.Of(reader.Header).History
            );
        }

        return reader;
    }

    public BackupHeader ReadHeader()
    {
        using var reader = Open();
        return reader.Header;
    }

    /// <summary>
    /// The earliest time that a full backup can restore, because it has nothing later. Its rows of tables without a
    /// leader were read after the time in its name, and its last entry has the time of the leader's clock.
    /// </summary>
    public DateTimeOffset ReadEarliestTime()
    {
        var header = ReadHeader();
        var earliest = Expected?.CreatedAt ?? header.CreatedAt;
        if (ReadLeaderlessTime(header) is { } readAt && readAt > earliest)
        {
            earliest = readAt;
        }

        return new RestoreTarget(Time: earliest).Excludes(header) ? UnixTime.FromMicroseconds(header.Time) : earliest;
    }

    /// <summary>When its last leaderless row had been read; null if it does not record that.</summary>
    public DateTimeOffset? ReadLeaderlessTime(BackupHeader header)
    {
        if (!header.HasLeaderlessRows)
        {
            return null;
        }

        using var content = AgeReadStream.Open(OpenStream(), Name, Identities);
        return BackupFormat.FindLeaderlessTime(content.ReadEnd());
    }
}
