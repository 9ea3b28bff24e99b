using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Migrations;

/// <summary>
/// Switches a site to the current page format and merge rules. Its row has a lower format if it was stored below state
/// version 10, and no rules, or lower ones, if 0.8.0 or an earlier release had not yet needed them for another site.
/// </summary>
/// <remarks>
/// The state machine takes the rules from that row, so one entry switches all replicas at the same position, and
/// earlier entries keep their effect. 0.8.0 knows both values, so a rollback stays possible. Under a leader of 0.8.0
/// the row may stay as it is for good, so only a leader waits for this step.
/// </remarks>
internal static class SiteMigration
{
    /// <summary>The transaction that migrates the site; null if it is up to date, or there is no site.</summary>
    public static Transaction? Find(IRowReader rows) =>
        OwnSite.Read(rows) is { } stored && SiteFormat.Adopt(stored) is var current && current != stored
            ? current.ToConditionalWrite(rows)
            : null;
}
