using Google.Protobuf;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// Plans the writes so that the target's rows are created and last changed in the same order as in etcd, because etcd's
/// locks and elections depend on that order. A row that was changed after its creation is written twice.
/// </summary>
/// <remarks>
/// For example, etcd created a at revision 5 and b at 7, and changed a at 9. The steps are: create a, create b, change
/// a. If an interrupted import has left only a in the target, the second step is missing, so the last two are written.
/// </remarks>
/// <param name="values">Buffers the values.</param>
/// <param name="upTo">The etcd revision at which the copy began. A watch delivers the later changes.</param>
internal sealed class EtcdOrder(EtcdValues values, long upTo)
{
    /// <summary>The target revision of a step that the target does not have yet.</summary>
    private const long NotInTarget = 0;

    private readonly List<Step> _steps = [];

    /// <summary>Plans the writes of one etcd row: its creation and, if it was changed later, its last change.</summary>
    /// <param name="key">The row's key in the target.</param>
    /// <param name="sourceRow">The row in etcd.</param>
    /// <param name="targetRow">The row in the target; null if there is none.</param>
    /// <param name="isEqual">Whether both have the same value, lease and version.</param>
    internal void Add(ByteString key, KeyValue sourceRow, KeyValue? targetRow, bool isEqual)
    {
        if (sourceRow.CreateRevision > upTo)
        {
            // The watch will deliver this row.
            return;
        }

        var row = new Row(key, values.Store(sourceRow.Value), sourceRow.Lease);
        if (sourceRow.Version <= 1)
        {
            // The row was never changed, so it is one step. The target has that step only if its row was never changed
            // either.
            var existsUnchanged = isEqual && targetRow!.CreateRevision == targetRow.ModRevision;
            var createdInTarget = existsUnchanged ? targetRow!.CreateRevision : NotInTarget;
            _steps.Add(new Step(sourceRow.CreateRevision, Version: 1, row, createdInTarget));
            return;
        }

        _steps.Add(new Step(sourceRow.CreateRevision, Version: 1, row, targetRow?.CreateRevision ?? NotInTarget));

        // A last change after upTo is left to the watch.
        if (sourceRow.ModRevision <= upTo)
        {
            var changedInTarget = isEqual ? targetRow!.ModRevision : NotInTarget;
            _steps.Add(new Step(sourceRow.ModRevision, sourceRow.Version, row, changedInTarget));
        }
    }

    /// <summary>
    /// Returns the changes to write, and their number. A new write always comes last in the target's order. So once one
    /// step is missing or out of order there, it and all later steps must be written.
    /// </summary>
    internal (IEnumerable<EtcdChange> Changes, int Count) Missing()
    {
        _steps.Sort(
            static (one, other) => (one.SourceRevision, one.Version).CompareTo((other.SourceRevision, other.Version))
        );
        // Steps of the same etcd revision form a group. A group is in order if all its target revisions are above those
        // of the earlier groups. A missing step has revision 0, so it never is.
        var firstToWrite = _steps.Count;
        var highestOfEarlierGroups = 0L;
        var highest = 0L;
        for (int at = 0, groupStart = 0; at < _steps.Count; at++)
        {
            if (_steps[at].SourceRevision != _steps[groupStart].SourceRevision)
            {
                groupStart = at;
                highestOfEarlierGroups = highest;
            }

            if (_steps[at].TargetRevision <= highestOfEarlierGroups)
            {
                firstToWrite = groupStart;
                break;
            }

            highest = Math.Max(highest, _steps[at].TargetRevision);
        }

        var changes = _steps
            .Skip(firstToWrite)
            .Select(step => new EtcdChange(
                step.SourceRevision,
                step.Row.Key,
                values.Read(step.Row.Value),
                step.Row.Lease,
                step.Version
            ));
        return (changes, _steps.Count - firstToWrite);
    }

    private sealed record Row(ByteString Key, EtcdValues.StoredValue Value, long Lease);

    /// <summary>The creation of a row, or its last change.</summary>
    /// <param name="SourceRevision">Its revision in etcd.</param>
    /// <param name="Version">The row's version afterwards.</param>
    /// <param name="Row">The row.</param>
    /// <param name="TargetRevision">Its revision in the target; 0 if it is missing there.</param>
    private readonly record struct Step(long SourceRevision, long Version, Row Row, long TargetRevision);
}
