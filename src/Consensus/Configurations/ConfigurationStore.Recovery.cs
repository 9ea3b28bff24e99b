using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Configurations;

/// <content>
/// Detects an outdated file, and chooses the configuration that a node keeps when it loses or gives up its log, which
/// otherwise shows whether one was cancelled. The examples write index/term, and the file has 5/1 (committed) and 9/2.
/// </content>
internal sealed partial class ConfigurationStore
{
    // The marker is a second file, with _known[0].Index and _checkedTerm, which reveals a missing or older copy of this
    // one. Null until RequireCurrent has compared the two.
    private ConfigurationMarker? _marker;

    // Invariant: every configuration in _known whose term is at most this one is committed. DropCancelled raises it
    // after it has compared them with the log, and the marker keeps it for a start without the log.
    private long _checkedTerm;

    /// <summary>Checks that the file has every change of members that the marker and the log show.</summary>
    /// <exception cref="LogDamageException">The file is missing, or is an older copy.</exception>
    public void RequireCurrent(ConfigurationMarker marker, SegmentedLog log)
    {
        // The file is outdated if the marker names a later committed configuration, or the log has one that it lacks.
        var (committedByMarker, checkedTerm) = marker.Read();
        var onlyInLog = log
            .ConfigurationsAtStart.Where(entry => log.TermAt(entry.Index) == entry.Term)
            .Except(_known.Select(known => (known.Index, known.Term)))
            .Select(entry => entry.Index);
        var unknown = onlyInLog.Append(committedByMarker).Max();
        if (unknown > _known[0].Index)
        {
            throw new LogDamageException(
                _path,
                offset: 0,
                index: null,
                $"it is missing or an older copy, and lacks the membership configuration of entry {unknown}"
            );
        }

        (_marker, _checkedTerm) = (marker, checkedTerm);
    }

    /// <summary>
    /// Called whenever the rows reach a term. Drops the configurations of earlier terms that the log lacks: they can
    /// never be committed, and <see cref="KeepApplied"/> could not tell them from those that were.
    /// </summary>
    public void DropCancelled(IRaftLog log, long term)
    {
        lock (_gate)
        {
            var valid = _known
                .Where((one, at) => at == 0 || one.Term >= term || log.TermAt(one.Index) == one.Term)
                .ToArray();
            if (valid.Length < _known.Length)
            {
                Write(valid);
            }

            _checkedTerm = valid.Skip(1).Select(one => one.Term).Where(its => its < term).Append(_checkedTerm).Max();
            UpdateMarker();
        }
    }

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

        // A file that DropCancelled has not checked up to this term may have cancelled configurations.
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

    private void UpdateMarker()
    {
        try
        {
            _marker?.Write(_known[0].Index, _checkedTerm);
        }
        catch (DiskException)
        {
            // An older marker is still true, and a node must start on a full disk.
        }
    }
}
