namespace RaftCluster.Client;

/// <summary>
/// Gives one <see cref="CallOwner"/> to all requests of a method that is built from other calls. It follows the
/// execution context, because those calls are public and virtual, and can take no further argument. An iterator loses
/// that context at each <c>yield</c>, so it sets <see cref="Call.Owner"/> instead.
/// </summary>
internal sealed class CallScope : IDisposable
{
    private static readonly AsyncLocal<CallScope?> _current = new();

    private Binding? _binding;

    // A task that the method has started keeps its context afterwards.
    private volatile bool _hasEnded;

    /// <summary>Call it only in an async method, which restores its caller's context. Null within a scope.</summary>
    internal static CallScope? Begin() => _current.Value is { _hasEnded: false } ? null : _current.Value = new();

    /// <summary>Runs the application's callback, which may make calls of its own for any user.</summary>
    internal static T Outside<T>(Func<T> callback)
    {
        var scope = _current.Value;
        _current.Value = null;
        try
        {
            return callback();
        }
        finally
        {
            _current.Value = scope;
        }
    }

    /// <summary>The owner of a call that begins now.</summary>
    internal static CallOwner OwnerFor(TokenSource tokens)
    {
        var owner = new CallOwner(tokens);
        if (_current.Value is not { _hasEnded: false } scope)
        {
            return owner;
        }

        // A token callback may use another client.
        var first = Interlocked.CompareExchange(ref scope._binding, new(tokens, owner), null);
        return first is not null && first.Tokens == tokens ? first.Owner : owner;
    }

    public void Dispose() => _hasEnded = true;

    private sealed record Binding(TokenSource Tokens, CallOwner Owner);
}
