using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Going back in time never gives access back. A token, role or issuer of restored or recovered rows is disabled if a
/// later file shows it as changed or gone. No later grant is repeated, because it may be an attacker's.
/// <see cref="LaterBackups"/> reads those files.
/// </summary>
internal sealed class RestoredAccess
{
    private const int RowsPerEntry = 64;

    private readonly string _history;
    private readonly Dictionary<(string Table, string Name), RestoredCredential> _credentials;

    // The later rows of $revoked. Without them, another site could give this one a token that it has revoked.
    private readonly Dictionary<string, SystemChange> _revoked = [];

    // For each incarnation, how far its files could be read without a gap.
    private readonly Dictionary<string, (long Revision, DateTimeOffset Time)> _known = [];

    public RestoredAccess(IRowReader rows, string history)
    {
        (_history, Judged) = (history, new JudgedRevisions(rows));
        _known[history] = (rows.Position.Revision, UnixTime.FromMicroseconds(rows.Position.Time));
        var all =
            from kind in Enabling.Kinds
            from row in rows.Range(Enabling.TableOf(kind), KeyRange.All, rows.Position.Revision)
            select new RestoredCredential(kind, row);
        _credentials = all.ToDictionary(one => (one.Table, one.Name));
    }

    public JudgedRevisions Judged { get; }

    public IReadOnlyCollection<RestoredCredential> Credentials => _credentials.Values;

    /// <summary>Whether some later files could not be listed or read.</summary>
    public bool IsIncomplete { get; set; }

    /// <summary>The header of the newest later file; null if there is none.</summary>
    public BackupHeader? Newest { get; set; }

    /// <summary>Adds the protection that a backup's node had to that which a directory requires.</summary>
    public static LastStart Protect(LastStart start, BackupHeader? backup) =>
        backup is null
            ? start
            : (backup.HasTls ? start.WithTls() : start) with
            {
                TlsClientCa = start.TlsClientCa ?? (backup.RequiresClientCertificates ? LastStart.UnknownPath : null),
                TlsClientRequired = start.TlsClientRequired || backup.RequiresClientCertificates,
                AdminTokenFile = start.AdminTokenFile ?? (backup.RequiresTokens ? LastStart.UnknownPath : null),
            };

    public RestoredCredential? Find(SystemChange change) =>
        _credentials.GetValueOrDefault((change.Table, NameOf(change)));

    /// <summary>Takes note of a change that the restored rows lack.</summary>
    /// <param name="history">The incarnation that has made it.</param>
    public void Add(SystemChange later, string history)
    {
        Find(later)?.Compare(later, history == _history ? "later" : $"in {history}");

        // Other sites read these rows, and must not hear of what a test copy has revoked. The notices of links stay
        // out, because they say that a revocation was applied here.
        if (
            later.Table == SystemTables.Revoked
            && history == _history
            && NameOf(later).Split('/')[0] is "token" or "issuer"
            && later.Revision > (_revoked.GetValueOrDefault(NameOf(later))?.Revision ?? 0)
        )
        {
            _revoked[NameOf(later)] = later;
        }
    }

    public void KnowUpTo(string history, long revision, DateTimeOffset time)
    {
        var known = _known.GetValueOrDefault(history);
        _known[history] = (Math.Max(revision, known.Revision), time > known.Time ? time : known.Time);
    }

    /// <summary>The transactions that disable what must be disabled, grouped into entries.</summary>
    public IEnumerable<byte[][]> Entries()
    {
        // A row of $revoked would contradict a token that is only disabled, and may be enabled again.
        var restored =
            from one in _credentials.Values
            where one.Table != SystemTables.Roles
            select Revocations.KeyOf(one.Name, JsonElement.Parse(one.Row.Value.Span));
        var rows = _credentials
            .Values.Select(one => (one.Table, Key: one.Row.Key.ToArray(), Value: one.Amend()))
            .Concat(_revoked.Values.ExceptBy(restored, NameOf).Select(one => (one.Table, one.Key, one.Value)));
        var puts =
            from row in rows
            where row.Value is not null
            select (Operation)new Operation.Put(row.Table, row.Key, row.Value, SystemTables.ContentType);
        foreach (var some in puts.GroupBy(put => put.Table).SelectMany(ofTable => ofTable.Chunk(RowsPerEntry)))
        {
            yield return [EntryCodec.EncodeTransaction(Transaction.Of(some))];
        }

        // This comes last, because a recovery that is repeated after a crash must judge the same files again.
        yield return [Judged.Encode()];
    }

    public void Print(TextWriter output)
    {
        if (Describe() is not { } access)
        {
            return;
        }

        foreach (var (kind, name, reason, command) in access.Changes)
        {
            output.WriteLine(OneLine.Of($"disabled   {kind} {name} was {reason}. To enable it: {command}"));
        }

        foreach (var issuer in _credentials.Values.Where(one => one.NewDenials > 0))
        {
            output.WriteLine($"denied     issuer {issuer.Name} also denies the subjects that were denied later");
        }

        foreach (var (history, revision, time) in access.KnownUpTo)
        {
            output.WriteLine(
                $"access     revocations{(history is null ? "" : $" in {history}")} are known up to revision "
                    + $"{revision}, {time}: repeat any later one before clients connect"
            );
        }

        if (access.Changes.Count > 0)
        {
            output.WriteLine(
                "Enabling gives the old secret and the old rights back, so delete what was revoked on purpose. The "
                    + "tokens of --admin-token-file always work."
            );
        }
    }

    /// <returns>Null if the rows give nobody access.</returns>
    public AccessOutput? Describe()
    {
        var now = TimeProvider.System.GetUtcNow();
        var disabled =
            from one in _credentials.Values
            where one.Reason is not null && !one.HasExpired(now)
            let argument = (one.Name.StartsWith('-') ? "-- " : "") + PathText.Quote(one.Name)
            select new DisabledAccess(one.Kind, one.Name, one.Reason!, Enabling.CommandFor(one.Kind, argument));
        var known = _known.Select(one => new KnownAccess(
            one.Key == _history ? null : one.Key,
            one.Value.Revision,
            RestorableRange.Format(one.Value.Time)
        ));
        return _credentials.Count == 0 ? null : new AccessOutput([.. disabled], [.. known], IsIncomplete);
    }

    private static string NameOf(SystemChange change) => Encoding.UTF8.GetString(change.Key);
}

/// <summary>The field <c>access</c> in the JSON of <c>backup restore</c> and <c>recover</c>.</summary>
/// <param name="Incomplete">Whether the command has warned that revoked tokens may work again.</param>
internal sealed record AccessOutput(List<DisabledAccess> Changes, List<KnownAccess> KnownUpTo, bool Incomplete);

/// <param name="Enable">The command that enables it again.</param>
internal sealed record DisabledAccess(string Kind, string Name, string Reason, string Enable);

/// <param name="History">Another incarnation; null for the one that was restored.</param>
internal sealed record KnownAccess(string? History, long Revision, string Time);
