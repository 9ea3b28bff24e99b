using RaftCluster.Client;
using RaftCluster.Replica.Storage;

namespace RaftCluster.Replica.Sync;

/// <summary>
/// Ties a device's file to one user: the subject of the first JWT that the replica sees. Nothing is sent as another
/// user, and another user can't add writes, which would later be uploaded with the rights of the first.
/// </summary>
internal sealed class ReplicaUser
{
    /// <summary>How long a local write waits for a token callback, which may hang on an offline device.</summary>
    private static readonly TimeSpan _maxWait = TimeSpan.FromMilliseconds(500);

    /// <summary>A callback that hangs is cancelled after this time, so that it can be called again.</summary>
    private static readonly TimeSpan _callbackTimeout = TimeSpan.FromSeconds(30);

    private readonly RaftClusterClient _client;
    private readonly DeviceStore _store;
    private readonly TokenSource _tokens;
    private readonly CallOwner _owner;
    private readonly Lock _gate = new();

    // The last call of the callback, and the bounded wait for it. Writes share both, so a hang delays only the first.
    private Task _asking = Task.CompletedTask;
    private Task<string?> _answer = Task.FromResult<string?>(null);
    private SignInPeriod? _askedIn;

    private volatile bool _isRecorded;

    /// <summary>Create it before anything else uses the store.</summary>
    public ReplicaUser(RaftClusterClient client, DeviceStore store)
    {
        _client = client;
        _store = store;
        _tokens = client.GetTokenSource();
        var recorded = store.Device.ReadUser();
        _owner = new CallOwner(_tokens, recorded);
        _isRecorded = recorded is not null;
    }

    /// <summary>The replica's error from a sign-out until its user is back; otherwise null.</summary>
    public RaftClusterException? Absence => _owner.IsAway ? NotSignedIn() : null;

    /// <summary>Sends a call, unless the client's token is another user's.</summary>
    public async Task<Attempt.Responded> SendAsync(Call call, CancellationToken cancellation)
    {
        try
        {
            return await _client.SendForReplicaAsync(call, _owner, cancellation);
        }
        catch (RaftClusterException refused) when (CallOwner.IsSignOut(refused))
        {
            throw NotSignedIn();
        }
        finally
        {
            // A request that finds no network has shown the user too.
            await RecordAsync();
        }
    }

    /// <summary>
    /// Throws if the caller may not change the file. Without a token, as on an offline device, the caller counts as the
    /// file's user unless there has been a sign-out.
    /// </summary>
    public async Task CheckWriterAsync(CancellationToken cancellation)
    {
        var token = _tokens.Peek?.Invoke() ?? await AskAsync().WaitAsync(cancellation).ConfigureAwait(false);
        if (string.IsNullOrWhiteSpace(token) ? _owner.IsAway : !_owner.Allows(token))
        {
            throw NotSignedIn();
        }

        await RecordAsync().ConfigureAwait(false);
    }

    /// <summary>Returns the current token; null if there is none, or the callback fails or is slow.</summary>
    private Task<string?> AskAsync()
    {
        lock (_gate)
        {
            if (_asking.IsCompleted || _askedIn != _tokens.SignIn)
            {
                // The callback starts on this thread, so that a busy thread pool can't make a cached token late.
                var asking = CallBackAsync();
                (_asking, _answer, _askedIn) = (asking, WithinMaxWaitAsync(asking), _tokens.SignIn);
            }

            return _answer;
        }
    }

    private async Task<string?> CallBackAsync()
    {
        using var timeout = new CancellationTokenSource(_callbackTimeout, _client.Options.Time);
        try
        {
            return await _tokens.GetAsync(null, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception)
        {
            // A sync reports the failure.
            return null;
        }
    }

    private async Task<string?> WithinMaxWaitAsync(Task<string?> asking)
    {
        Task waiting = asking.WaitAsync(_maxWait, _client.Options.Time);
        await waiting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return asking.IsCompleted ? await asking : null;
    }

    private async Task RecordAsync()
    {
        if (!_isRecorded && _owner.User is { } user)
        {
            await _store
                .WriteAsync(() => _store.Device.RecordUser(user.Issuer, user.Subject), CancellationToken.None)
                .ConfigureAwait(false);
            _isRecorded = true;
        }
    }

    private RaftClusterException NotSignedIn()
    {
        var detail = _owner.User is { } user
            ? $"the replica's file belongs to the user '{user.Subject}' of {user.Issuer}, who is not signed in. "
                + "Give each user a separate file"
            : "the user who opened the replica has signed out. Open that user's file again after the next sign-in";
        return new RaftClusterException(CallOwner.SignOut with { Detail = detail }, endpoint: null);
    }
}
