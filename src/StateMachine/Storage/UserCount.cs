namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The reference count of a native resource. It starts at 1, for the owner, and never rises again after reaching 0.
/// </summary>
internal struct UserCount()
{
    private int _users = 1;

    /// <summary>Adds a reference; false if the count has reached 0.</summary>
    public bool TryEnter()
    {
        var users = Volatile.Read(ref _users);
        while (users > 0)
        {
            var seen = Interlocked.CompareExchange(ref _users, users + 1, users);
            if (seen == users)
            {
                return true;
            }

            users = seen;
        }

        return false;
    }

    /// <summary>Releases a reference. Returns true for the last one, whose caller frees the resource.</summary>
    public bool Leave()
    {
        var left = Interlocked.Decrement(ref _users);
        Invariant.Holds(left >= 0, "a reference must not be released more often than it was acquired");
        return left == 0;
    }
}
