using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>The issuers (identity providers whose JWTs are accepted) at one moment.</summary>
/// <param name="Index">The log index at which they were read.</param>
/// <param name="All">The issuers, ordered by name.</param>
/// <param name="TokenNames">
/// The names of the tokens that have the form <c>ISSUER:SUBJECT</c>. A JWT with such a name is rejected, because quotas
/// and the audit log know a caller only by its name.
/// </param>
internal sealed record IssuerSnapshot(long Index, ImmutableArray<Issuer> All, IReadOnlySet<string> TokenNames)
{
    public Issuer? Named(string name)
    {
        // Each request with a JWT comes here, and a lambda would allocate.
        foreach (var issuer in All)
        {
            if (issuer.Name == name)
            {
                return issuer;
            }
        }

        return null;
    }

    public Issuer? OfIss(string? iss) => All.FirstOrDefault(issuer => issuer.Definition.Iss == iss);
}

/// <summary>
/// Holds this node's issuers in parsed form, so that a request with a JWT reads no row. Thread-safe.
/// </summary>
internal sealed class IssuerDirectory(IStateMachine store)
{
    public const int MaxIssuers = 64;

    private readonly Lock _gate = new();

    // The index -1 is below every real one, so the first use reads the rows.
    private volatile IssuerSnapshot _snapshot = new(Index: -1, [], ImmutableHashSet<string>.Empty);

    /// <summary>
    /// The issuers as the local rows have them now. <c>AccessIndex</c> is a log index after which no token or issuer
    /// has changed, so a snapshot from that index or a later one is still current.
    /// </summary>
    public IssuerSnapshot Current => _snapshot is var known && known.Index >= store.AccessIndex ? known : Reload();

    private IssuerSnapshot Reload()
    {
        lock (_gate)
        {
            // Another thread may have reloaded while this one waited for the lock.
            if (_snapshot.Index >= store.AccessIndex)
            {
                return _snapshot;
            }

            using var rows = store.Read();
            var revision = rows.Position.Revision;
            var issuers = rows.Range(SystemTables.Issuers, KeyRange.All, revision).Select(Parse).ToImmutableArray();
            var tokens = issuers
                .Select(static issuer => KeyRange.Prefix(Encoding.UTF8.GetBytes($"{issuer.Name}:")))
                .SelectMany(names => rows.Range(SystemTables.Tokens, names, revision))
                .Select(static token => Encoding.UTF8.GetString(token.Key.Span))
                .ToHashSet();
            return _snapshot = new(rows.Position.Index, issuers, tokens);
        }
    }

    /// <summary>Parses an issuer's row, or reuses the parsed issuer if the row has not changed.</summary>
    private Issuer Parse(Row row) =>
        _snapshot.Named(Encoding.UTF8.GetString(row.Key.Span)) is { } known && known.Revision == row.Revision
            ? known
            : Issuer.Read(row);
}
