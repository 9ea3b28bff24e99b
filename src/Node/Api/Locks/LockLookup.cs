using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Node.Api;

/// <summary>
/// Reads a lock's holder, its queue, and its guards (the key prefixes that only the holder may write).
/// </summary>
internal sealed class LockLookup(string name) : Lookup
{
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Read) ?? RequestAccess.CheckLock(caller, name, guards: []);

    protected override Result Find(RequestContext request, IRowReader view, long revision) =>
        view.Get(SystemTables.Locks, Encoding.UTF8.GetBytes(name), revision) is { } row
            ? new Result.LockFound(revision, name, LockRow.Read(row.Value.Span))
            : new Result.Rejected(
                new Problem(ProblemCode.Absent, "this lock is not held, and it guards nothing") { Revision = revision }
            );
}

/// <summary>Lists a page of the locks whose names have a prefix, from the name <paramref name="start"/> on.</summary>
internal sealed class LockListing(byte[] prefix, byte[] start, int limit) : Lookup
{
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Read) ?? RequestAccess.CheckLocks(caller, prefix);

    protected override Result Find(RequestContext request, IRowReader view, long revision)
    {
        var range = KeyRange.Prefix(prefix);
        if (start.AsSpan().SequenceCompareTo(prefix) > 0)
        {
            range = range with { Start = start };
        }

        var items = new List<(string, LockRow, int)>();
        foreach (var row in view.Range(SystemTables.Locks, range, revision))
        {
            var name = Encoding.UTF8.GetString(row.Key.Span);
            if (items.Count == limit)
            {
                return new Result.LocksListed(revision, items, Next: name);
            }

            // A listing shows only how many wait for each lock, and not who.
            var found = LockRow.Read(row.Value.Span);
            items.Add((name, found with { Waiters = [] }, found.Waiters.Length));
        }

        return new Result.LocksListed(revision, items, Next: null);
    }
}
