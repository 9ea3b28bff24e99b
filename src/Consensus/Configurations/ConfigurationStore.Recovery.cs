using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Configurations;

/// <content>
/// Chooses the configuration that a node keeps when it loses or gives up its log, which otherwise shows whether a
/// configuration was cancelled. The examples write index/term, and the file has 5/1 (committed) and 9/2.
/// </content>
internal sealed partial class ConfigurationStore
{
    /// <summary>
    /// Called when the log is lost. The configuration at the last applied entry becomes the first, which counts without
    /// its entry. Otherwise the rows would run under earlier members, and under another history id.
    /// </summary>
    /// <remarks>
    /// Rows at 8/2 keep 5/1, and rows at 12/2 keep 9/2. With rows at 12/3, the leader of term 3 may have replaced entry
    /// 9, so 9/2 is certain only if the checked term is at least 2.
    /// </remarks>
    /// <exception cref="UncertainMembersException">Only the log could tell whether it was committed.</exception>
    public void KeepApplied(long index, long term)
    {
        var applied = _known.LastOrDefault(one => one.Index <= index && one.Term <= term, _known[0]);

        // Earlier releases keep cancelled configurations.
        if (applied != _known[0] && applied.Term < term && applied.Term > _checkedTerm)
        {
            throw new UncertainMembersException(_path, applied.Index);
        }

        StoreCommitted(applied);
    }

    /// <summary>
    /// Called before a corrupt node gives up its log, which may be unreadable. The newest configuration that is
    /// certainly committed becomes the first. Otherwise the node would return to its initial members.
    /// </summary>
    /// <remarks>
    /// 9/2 is certain if the checked term is at least 2, or if an applied entry such as 12/2 or a further configuration
    /// such as 14/2 follows it in its own term. 12/3 proves nothing, so 5/1 stays.
    /// </remarks>
    /// <param name="applied">Entries that the node has applied.</param>
    public void KeepCommitted((long Index, long Term)[] applied, ConfigurationMarker marker)
    {
        var checkedTerm = marker.Read().CheckedTerm;

        // A leader proposes a change only when its previous one is committed.
        var proofs = applied.Concat(_known.Select(next => (Index: next.Index - 1, next.Term)));
        var committed = _known.LastOrDefault(one =>
            one.Term <= checkedTerm || proofs.Any(proof => proof.Term == one.Term && proof.Index >= one.Index)
        );
        StoreCommitted(committed ?? _known[0]);
    }

    /// <summary>
    /// Called for a rebuild that an operator has asked for, who may want the node to leave its history. The first
    /// configuration gets the index 0, so that any leader's replaces it. The stored ones count only with their entries.
    /// </summary>
    public void Unbind(ConfigurationAt initial)
    {
        lock (_gate)
        {
            // The initial members would leave the first node of a grown cluster alone, and make voters of learners.
            var kept = _known[0].Configuration;
            var members = initial.Configuration.Members;
            var isUsable = members.Length > 1 && members.All(one => kept.Find(one.Id) is not { IsVoter: false });
            if (_known[0].Index > 0)
            {
                Write([isUsable ? initial : initial with { Configuration = new(kept.Members) }, .. _known]);
            }
        }
    }
}
