using System.Runtime.InteropServices;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// The metadata that detects a rollback of the folder, and the list of dropped tables. Each opening of the folder is a
/// run. Other nodes remember this replica's <see cref="FolderMark"/>, and send it back to be checked.
/// </content>
internal sealed partial class LocalCopy
{
    private const int MaxRuns = 32;
    private const int MaxDrops = 64;

    private static readonly byte[] _runsName = "runs"u8.ToArray();
    private static readonly byte[] _bornName = "born"u8.ToArray();
    private static readonly byte[] _marksName = "marks"u8.ToArray();
    private static readonly byte[] _unheardName = "unheard"u8.ToArray();
    private static readonly byte[] _droppedName = "dropped"u8.ToArray();

    /// <summary>The most recent runs, oldest first.</summary>
    private FolderRun[] _runs = [];
    private long _written;

    /// <summary>A run id above those of all runs of this node's earlier disks.</summary>
    private ulong _born;

    /// <summary>How far this replica has written. All of that is on disk.</summary>
    public FolderMark Mark => new(Origin, _runs[^1].Id, Volatile.Read(ref _written));

    /// <summary>The other members' marks, as <see cref="NoteMarksAsync"/> stored them.</summary>
    public byte[] Marks => _store.FindNote(_marksName) ?? [];

    /// <summary>
    /// Whether it has had no contact with another replica since it was created, so that all its rows are its own
    /// writes.
    /// </summary>
    public bool IsUnheard { get; private set; }

    /// <summary>The most recent tables whose requests it has rejected because they were dropped.</summary>
    public long[] Dropped => MemoryMarshal.Cast<byte, long>(_store.FindNote(_droppedName)).ToArray();

    /// <summary>
    /// Whether the folder lacks writes from before a mark that this node once reported, and so was rolled back.
    /// </summary>
    public bool Lacks(FolderMark mark)
    {
        if (mark.Disk != Origin)
        {
            // The mark is of another disk. It proves a rollback if that disk served this node after this one was
            // created.
            return mark.Position > 0 && mark.Run > Volatile.Read(ref _born);
        }

        // A run that the folder does not know is either older than all that it knows, or was lost.
        var next = Array.FindIndex(_runs, run => run.Id == mark.Run) + 1;
        return mark.Position > (next < _runs.Length ? _runs[next].OpenedAt : Volatile.Read(ref _written));
    }

    /// <summary>Replaces <see cref="Marks"/>, on the disk.</summary>
    public Task NoteMarksAsync(byte[] marks) => EnqueueAsync([], () => Note(_marksName, marks));

    /// <summary>Ends <see cref="IsUnheard"/>, on the disk.</summary>
    public Task NoteHeardAsync() => EnqueueAsync([], () =>
    {
        Note(_unheardName, [0]);
        IsUnheard = false;
    });

    /// <summary>Adds a table to <see cref="Dropped"/>, on the disk.</summary>
    public Task NoteDroppedAsync(long table) => Dropped.Contains(table)
        ? Task.CompletedTask
        : EnqueueAsync([], () => NoteDropped([.. Dropped.Union([table]).TakeLast(MaxDrops)]));

    /// <summary>Empties <see cref="Dropped"/>, on the disk.</summary>
    public Task ForgetDropsAsync() => EnqueueAsync([], () => NoteDropped([]));

    /// <summary>
    /// Continues as a new disk that has the old one's rows. It counts for no read until it is refilled, and gets new
    /// origins, so that no stamp claims to have seen the lost writes.
    /// </summary>
    /// <param name="mark">The mark that it lacks. Nothing happens if it was already renewed for that.</param>
    /// <returns>Whether this call has renewed it.</returns>
    public async Task<bool> RenewAsync(FolderMark mark)
    {
        var isRenewed = false;
        await EnqueueAsync([], () =>
        {
            isRenewed = Lacks(mark);
            if (isRenewed)
            {
                Renew(Math.Max(NewRunId(), Math.Max(mark.Run, _runs[^1].Id)));
            }
        }).ConfigureAwait(false);
        return isRenewed;
    }

    private byte[] NewId() => BitConverter.GetBytes(_machine.NextId());

    /// <summary>The time in milliseconds, followed by 20 random bits.</summary>
    private ulong NewRunId() =>
        (ulong)((_machine.Clock.GetUtcNow().ToUnixTimeMilliseconds() << 20) | _machine.Random.NextInt64(1 << 20));

    private void NoteDropped(long[] tables) => Note(_droppedName, MemoryMarshal.AsBytes(tables.AsSpan()).ToArray());

    private void Renew(ulong born)
    {
        var origin = NewId();
        var tables = _tables.States.Keys.Aggregate(_tables, (all, table) => all.With(table, Completeness.Incomplete));
        var entry = new CopyEntry();
        entry.Add(CopyChange.Note, _originName, origin);
        entry.Add(CopyChange.Note, _bornName, BitConverter.GetBytes(born));
        entry.Add(CopyChange.Note, _tablesName, tables.Encode());
        foreach (var table in tables.States.Keys)
        {
            var partitions = LayoutOf(table) is null
                ? [table]
                : Enumerable.Range(0, CopyKey.MostPartitions).Select(number => CopyKey.Partition(table, number));
            foreach (var name in partitions.Select(CopyKey.NoteOf))
            {
                if (_store.FindNote(name) is { } note)
                {
                    entry.Add(CopyChange.Note, name, [.. NewId(), .. note.AsSpan(sizeof(ulong))]);
                }
            }
        }

        Store(entry);
        _tables = tables;
        Volatile.Write(ref _born, born);
        Origin = BitConverter.ToUInt64(origin);
    }

    /// <summary>
    /// Starts a run. A new replica gets a fresh id, because its predecessors may have written rows that it does not
    /// have.
    /// </summary>
    private void Begin()
    {
        _tables = CopiedTables.Read(_store.FindNote(_tablesName));
        var earlier = MemoryMarshal.Cast<byte, FolderRun>(_store.FindNote(_runsName)).ToArray();
        _runs = [.. earlier.TakeLast(MaxRuns - 1), new FolderRun(NewRunId(), _log.LastIndex)];
        var entry = new CopyEntry();
        entry.Add(CopyChange.Note, _runsName, MemoryMarshal.AsBytes(_runs.AsSpan()));
        if (_store.FindNote(_originName) is not { } origin)
        {
            origin = NewId();
            entry.Add(CopyChange.Note, _originName, origin);
            entry.Add(CopyChange.Note, _unheardName, [1]);
        }

        if (_store.FindNote(_bornName) is not { } born)
        {
            born = BitConverter.GetBytes(_runs[^1].Id);
            entry.Add(CopyChange.Note, _bornName, born);
        }

        Store(entry);
        _born = BitConverter.ToUInt64(born);
        Origin = BitConverter.ToUInt64(origin);
        IsUnheard = _store.FindNote(_unheardName) is [1];
    }

    /// <summary>One time that the folder was opened, with the last entry that its log had then.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct FolderRun(ulong Id, long OpenedAt);
}
