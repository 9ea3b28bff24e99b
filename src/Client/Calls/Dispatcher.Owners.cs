namespace RaftCluster.Client;

/// <content>
/// This part ties calls to the user who began them. Work that lasts, such as a feed, a worker or a lock, gets a
/// dispatcher of its own from <see cref="ForWork"/>, so that none of its calls can lack that user.
/// </content>
internal sealed partial class Dispatcher
{
    /// <summary>Null if the token is fixed, so that the user can't change.</summary>
    internal TokenSource? Tokens => IsView ? null : Connection.Transport.Tokens;

    /// <summary>The owner of all calls, if this dispatcher serves one piece of work; otherwise null.</summary>
    internal CallOwner? WorkOwner { get; private init; }

    /// <summary>Cancelled when that work ends because of <see cref="RaftClusterClient.ForgetToken"/>.</summary>
    internal CancellationToken SignedOut => WorkOwner?.SignedOut ?? CancellationToken.None;

    /// <summary>The owner of a call that begins now; null if the user can't change.</summary>
    internal CallOwner? GetOwner() => WorkOwner ?? (Tokens is { } tokens ? CallScope.OwnerFor(tokens) : null);

    /// <summary>Returns the dispatcher for work that begins now. A sign-out interrupts its calls.</summary>
    internal Dispatcher ForWork() =>
        WorkOwner is null && GetOwner() is { } owner ? new(Options, Connection, session) { WorkOwner = owner } : this;

    /// <summary>Throws if the work's user has gone. Call it before the application gets data that was pushed.</summary>
    internal async ValueTask ThrowIfSignedOutAsync(CancellationToken cancellation)
    {
        if (WorkOwner is not { } owner || Tokens is not { } tokens)
        {
            return;
        }

        if (SignedOut.IsCancellationRequested || await tokens.HasOtherUserAsync(owner, cancellation))
        {
            throw CallOwner.SignOutException();
        }
    }

    private async Task<Attempt.Responded> SendUntilSignOutAsync(Call call, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        if (SignedOut.IsCancellationRequested)
        {
            throw CallOwner.SignOutException();
        }

        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, SignedOut);
        try
        {
            return await SendTracedAsync(call, either.Token);
        }
        catch (OperationCanceledException) when (either.IsCancellationRequested)
        {
            cancellation.ThrowIfCancellationRequested();
            throw call.IsWrite
                ? new OutcomeUnknownException(CallOwner.SignOut, endpoint: null)
                : CallOwner.SignOutException();
        }
    }
}
