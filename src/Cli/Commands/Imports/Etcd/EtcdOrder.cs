using Google.Protobuf;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// Plans the writes so that the target's rows are created and last changed in the same order as in etcd, because etcd's
/// locks and elections depend on that order. A row that was changed after its creation is written twice.
/// </summary>
/// <param name="values">Buffers the values.</param>
/// <param name="upTo">The revision of etcd after which a watch brings the changes.</param>
internal sealed class EtcdOrder(EtcdValues values, long upTo)
{
    private readonly List<Step> _steps = [];

    /// <summary>Adds a row of etcd's.</summary>
    /// <param name="key">Its key here.</param>
    /// <param name="there">The row in etcd.</param>
    /// <param name="here">The row here; null when there is none.</param>
    /// <param name="isEqual">Whether both have the same value, lease and version.</param>
    internal void Add(ByteString key, KeyValue there, KeyValue? here, bool isEqual)
    {
        if (there.CreateRevision > upTo)
        {
            return;
        }

        var row = new Row(key, values.Keep(there.Value), there.Lease);
        if (there.Version <= 1)
        {
            var isThere = isEqual && here!.CreateRevision == here.ModRevision;
            _steps.Add(new Step(there.CreateRevision, 1, row, isThere ? here!.CreateRevision : 0));
            return;
        }

        _steps.Add(new Step(there.CreateRevision, 1, row, here?.CreateRevision ?? 0));
        if (there.ModRevision <= upTo)
        {
            _steps.Add(new Step(there.ModRevision, there.Version, row, isEqual ? here!.ModRevision : 0));
        }
    }

    /// <summary>
    /// Returns the changes from the first revision that is missing or out of order in the target, and their number.
    /// </summary>
    internal (IEnumerable<EtcdChange> Changes, int Count) Missing()
    {
        _steps.Sort(static (one, other) => (one.There, one.Version).CompareTo((other.There, other.Version)));
        var first = _steps.Count;
var before = 0L;
var highest = 0L;
        for (int at = 0, begin = 0; at < _steps.Count; at++)
        {
            if (_steps[at].There != _steps[begin].There)
            {
                begin = at;
before = highest;
            }

            if (_steps[at].Here <= before)
            {
                first = begin;
                break;
            }

            highest = Math.Max(highest, _steps[at].Here);
        }

        var changes = _steps.Skip(first).Select(step =>
            new EtcdChange(step.There, step.Row.Key, values.Read(step.Row.Value), step.Row.Lease, step.Version));
        return (changes, _steps.Count - first);
    }

    private sealed record Row(ByteString Key, EtcdValues.Kept Value, long Lease);

    /// <summary>The creation of a row, or its last change.</summary>
    /// <param name="There">Its revision in etcd.</param>
    /// <param name="Version">The row's version afterwards.</param>
    /// <param name="Row">The row.</param>
    /// <param name="Here">Its revision here; 0 when it is missing.</param>
    private readonly record struct Step(long There, long Version, Row Row, long Here);
}
