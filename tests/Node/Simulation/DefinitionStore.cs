using RaftCluster.StateMachine;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Simulation;

/// <summary>A node's state machine in memory. All that the log writes to it is definitions and layouts.</summary>
internal sealed class DefinitionStore : IStateMachine
{
    private readonly ModelStore _rows = new();

    public AppliedPosition Applied => _rows.Applied;

    public AppliedPosition Persisted => _rows.Persisted;

    public ILeaseListener? LeaseListener { get; set; }

    public long DefinitionsVersion { get; private set; }

    public Action? DefinitionsChanged { private get; set; }

    public IReadOnlyList<Outcome> Apply(long index, long term, ReadOnlyMemory<byte> entry)
    {
        var before = Applied.Revision;
        var outcomes = _rows.Apply(index, term, entry);
        if (Applied.Revision != before)
        {
            DefinitionsVersion++;
            DefinitionsChanged?.Invoke();
        }

        return outcomes;
    }

    public IRowReader Read() => _rows.Read();

    public void Flush() => _rows.Flush();

    public long SweepHistory(long max, CancellationToken stop) => 0;

    public AppliedPosition Checkpoint(string folder) => throw new NotSupportedException();

    public void SwitchTo(string folder, Action? onReleased = null) => throw new NotSupportedException();

    public void Dispose() => _rows.Dispose();
}
