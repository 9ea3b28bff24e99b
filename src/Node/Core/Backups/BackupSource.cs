using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Backups;

/// <summary>
/// Prepares full and incremental backups of this node's rows, for requests and for the schedule, and limits how many
/// run at once.
/// </summary>
public sealed class BackupSource(
    NodeOptions options, History history, IClusterStatus consensus, IStateMachine store, IRowSnapshots copies,
    TimeProvider time) : IDisposable
{
    /// <summary>The maximum number of concurrent backups.</summary>
    public const int AtATime = 2;

    private readonly SemaphoreSlim _places = new(AtATime);

    /// <summary>The status of this node's scheduled backups; null if it has no schedule.</summary>
    internal BackupReport? Report { get; set; }

    /// <summary>Gathers the rows of tables without a leader; null where there can be none.</summary>
    internal Func<bool, CancellationToken, Task<ICopyRows?>>? GatherCopies { get; set; }

    /// <summary>The node and history that these backups belong to.</summary>
    internal BackupOwner Owner => new(
        options.Cluster, history.ClusterId.ToString("x16", CultureInfo.InvariantCulture), history.Epoch, options.Node);

    /// <summary>
    /// Acquires a backup slot; false if all are in use. On success the caller must call <see cref="Leave"/>.
    /// </summary>
    public bool TryEnter() => _places.Wait(0, CancellationToken.None);

    /// <summary>Waits for a backup slot.</summary>
    public Task EnterAsync(CancellationToken token) => _places.WaitAsync(token);

    /// <summary>Releases a backup slot.</summary>
    public void Leave() => _places.Release();

    /// <inheritdoc/>
    public void Dispose() => _places.Dispose();

    /// <summary>Takes a checkpoint, and prepares a full backup of it.</summary>
    /// <exception cref="StorageException">The checkpoint failed.</exception>
    internal async Task<PreparedBackup> PrepareFullAsync(CancellationToken token, CopyBackupOptions how = default)
    {
        var copy = await copies.TakeCopyAsync(token).ConfigureAwait(false);
        BackupCopies? beside = null;
        try
        {
            beside = await CopiesAsync(token, how).ConfigureAwait(false);
            var header = Header(BackupHeader.Full).At(copy.Position, RowStore.OldestRevisionOf(copy.Folder)) with
            {
                Files = [.. copy.Files.Select(file => new BackupFile(file.Name, file.Length))],
            };
            header = beside?.AddTo(header) ?? header;
            return new PreparedBackup(
                header, copies.CopyRate, new Held(copy, beside), (writer, stop) => BackupContent.WriteFullAsync(writer, header, copy.Folder, stop, beside));
        }
        catch
        {
            beside?.Dispose();
            copy.Dispose();
            throw;
        }
    }

    /// <summary>Takes a view, and prepares an increment up to its revision.</summary>
    /// <param name="since">The base revision: 0, or one that is still readable.</param>
    /// <param name="beside">
    /// The rows of tables without a leader, from <see cref="CopiesAsync"/>. This method takes ownership of them.
    /// </param>
    /// <param name="refusal">Why no increment is possible, if the result is null.</param>
    internal PreparedBackup? PrepareIncrement(long since, BackupCopies? beside, out IncrementRefusal? refusal)
    {
        var view = store.Read();
        refusal = null;
        if (since > view.Position.Revision)
        {
            refusal = new IncrementRefusal(view.Position.Revision, null);
        }
        else if (since < view.OldestRevision && (since > 0 || view.OldestRevision > 1))
        {
            refusal = new IncrementRefusal(view.Position.Revision, view.OldestRevision);
        }

        if (refusal is not null)
        {
            beside?.Dispose();
            view.Dispose();
            return null;
        }

        var header = Header(BackupHeader.Increment).At(view.Position, view.OldestRevision) with { Since = since };
        header = beside?.AddTo(header) ?? header;
        return new PreparedBackup(
            header, copies.CopyRate, new Held(view, beside), (writer, stop) => BackupContent.WriteIncrementAsync(writer, header, view, stop, beside));
    }

    /// <summary>
    /// Gathers the rows of tables without a leader. Even an increment has all of them, because they have no common
    /// history.
    /// </summary>
    /// <returns>Null when there are no such tables.</returns>
    internal async Task<BackupCopies?> CopiesAsync(CancellationToken token, CopyBackupOptions how = default) =>
        GatherCopies is not null && await GatherCopies(how.IsLocal, token).ConfigureAwait(false) is { } rows
            ? new BackupCopies(rows, how.AsFile ? await rows.SaveAsync(token).ConfigureAwait(false) : null)
            : null;

    private sealed class Held(IDisposable rows, BackupCopies? beside) : IDisposable
    {
        public void Dispose()
        {
            rows.Dispose();
            beside?.Dispose();
        }
    }

    private BackupHeader Header(string kind)
    {
        var status = consensus.Status;
        using var rows = store.Read();
        // A restored cluster begins with a low state version, but a site keeps its rules.
        var version = Math.Max(status.StateVersion, SharedRows.HasSecondRules(rows) ? EntryFormats.OfSharedExpiry : 0);
        return new BackupHeader
        {
            Kind = kind,
            StateVersion = version < BackupHeader.FirstStatedVersion ? 0 : version,
            EtcdClients = Notes.HasEtcdClients(rows),
            Cluster = options.Cluster,
            ClusterId = history.ClusterId.ToString("x16", CultureInfo.InvariantCulture),
            Epoch = history.Epoch,
            Node = options.Node,
            Product = Product.Version,
            CreatedAt = time.GetUtcNow(),
            Revision = 0,
            OldestRevision = 0,
            Index = 0,
            Term = 0,
            CurrentTerm = status.Term,
            Time = 0,
            StateHash = "",
            Members =
            [
                .. status.Members.Select(member => new BackupMember(
                    member.Member.Id, MemberWords.Of(member.Configured.Role), Addresses.Show(member.Member.Url), member.Member.Peer.ToString())),
            ],
        };
    }
}

/// <summary>Why an increment since a revision is not possible.</summary>
/// <param name="Revision">The node's revision.</param>
/// <param name="Oldest">
/// The oldest possible base revision, if the requested one was compacted; null if the requested one is in the future.
/// </param>
internal sealed record IncrementRefusal(long Revision, long? Oldest);
