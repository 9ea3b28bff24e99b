using System.Text.Json;

namespace RaftCluster.StateMachine.Earlier;

/// <summary>
/// Which rules write and merge a site's shared rows, by the <c>rules</c> and <c>format</c> of its row in <c>$sites</c>.
/// A site changed both by log entries, so the entries before those must keep their effect. A running site has rules 4
/// and format 7: read all of these as true to see today's behaviour.
/// </summary>
/// <remarks>The default is for a site without a row, and has none of them.</remarks>
internal readonly struct SiteRules(int rules, int format)
{
    /// <summary>Expiry belongs to versions, is replicated, and differs from a client's delete.</summary>
    public bool ReplicatesExpiry => rules >= 2;

    /// <summary>A lost version records its winners, and only the latest one of each origin is kept.</summary>
    public bool TracksWinners => rules >= 2;

    /// <summary>A site's stamps have another origin in each sharing of a table.</summary>
    public bool HasOriginPerSharing => rules >= 2;

    /// <summary>Equal rows from before a sharing count as one version.</summary>
    public bool RecognizesCopies => rules >= 2;

    /// <summary>A merged row may keep a branch for each concurrent write.</summary>
    public bool WritesBranches => rules >= 2;

    /// <summary>A row that returns after its tombstone was forgotten has seen all that was forgotten.</summary>
    public bool CoversForgotten => rules >= 2;

    /// <summary>A version may name a lease that a client has created.</summary>
    public bool ReplicatesClientLeases => rules >= 3;

    /// <summary>A record lists its expired writes, which a later deadline from another site revives.</summary>
    public bool RevivesExpiredWrites => rules >= 3;

    /// <summary>A restored site's new row covers the forgotten tombstones too. Only this one is false today.</summary>
    public bool CoversForgottenInNewRows => rules == 3;

    /// <summary>Origins that have ended move from the rows' version vectors to one for the table.</summary>
    public bool FoldsOrigins => rules >= 4;

    /// <summary>The site can read a merged row with branches.</summary>
    public bool ReadsBranches => format >= 2;

    /// <summary>The site can merge a row that lacks its ended origins.</summary>
    public bool ReadsFoldedRows => format >= 4;

    /// <summary>A keep-alive of a merged row does not count as an update.</summary>
    public bool RenewsWithoutWrite => format >= 5;

    /// <summary>Outcomes travel with shared rows.</summary>
    public bool UsesReceipts => format >= 6;

    /// <summary>Records keep the values of expired writes, and merged rows may lack their tombstones.</summary>
    public bool ErasesLate => format >= 7;

    /// <summary>Reads a site's row. A missing field means 1.</summary>
    public static SiteRules Of(JsonElement site) =>
        new(
            site.TryGetProperty("rules", out var rules) ? rules.GetInt32() : 1,
            site.TryGetProperty("format", out var format) ? format.GetInt32() : 1
        );
}
