using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Api;

/// <summary>The parameters with which a token's secret is derived from a password, by PBKDF2 with SHA-256.</summary>
/// <param name="Salt">The salt, in hexadecimal.</param>
internal sealed record PasswordSalt(string Salt, int Rounds);

/// <summary>
/// Derives token secrets from passwords that people chose, for the users of etcd's API. Such a password could be
/// guessed, so each derivation is expensive, and a node runs one at a time. Later requests carry the derived secret,
/// which is as quick to check as any other.
/// </summary>
internal sealed class Passwords(TimeProvider time)
{
    /// <summary>
    /// How many different passwords may be waiting to be checked for one user. One address may use half of these slots.
    /// </summary>
    public const int MaximumAttempts = 8;

    /// <summary>
    /// The higher limit for an attempt from an address that has none waiting, so that a few addresses that guess
    /// passwords can't lock the user out.
    /// </summary>
    private const int MaximumWithNewAddresses = 128;

    private const int Rounds = 200_000;

    // The name under which new passwords wait in the queue. No user has this name.
    private const string NewPasswordsQueueName = "";
    private static readonly TimeSpan _maximumWait = TimeSpan.FromSeconds(30);

    // One hash at a time, so that logins take one processor at most.
    private readonly FairQueue<string> _hashQueue = new(capacity: 1);
    private readonly Lock _gate = new();

    // For each user, the attempts that are waiting or running. Guarded by _gate.
    private readonly Dictionary<string, List<Attempt>> _attempts = new(StringComparer.Ordinal);

    // For each user, a quick hash of the last correct password, and its secret. The next login needs no derivation.
    private readonly ConcurrentDictionary<string, (byte[] Digest, string Secret)> _verified = new(
        StringComparer.Ordinal
    );

    /// <summary>
    /// Whether a password can be the secret itself: it is long enough, and is valid as the SECRET of NAME.SECRET in a
    /// header.
    /// </summary>
    public static bool IsSecret(string password) =>
        password.Length >= AdminTokens.MinLength
        && !password.AsSpan().ContainsAnyExceptInRange('!', '~')
        && !password.Contains('.', StringComparison.Ordinal);

    /// <summary>
    /// Computes the hash and the salt to store for a new password. The salt is null if the password is the secret
    /// itself.
    /// </summary>
    public async ValueTask<(byte[] Hash, PasswordSalt? Salt)> HashAsync(string password, CancellationToken cancellation)
    {
        if (IsSecret(password))
        {
            return (TokenRow.HashOf(password), null);
        }

        var salt = new PasswordSalt(RandomNumberGenerator.GetHexString(32, lowercase: true), Rounds);
        var secret = await DeriveAsync(NewPasswordsQueueName, password, salt, cancellation);
        return (TokenRow.HashOf(secret ?? throw new OperationCanceledException(cancellation)), salt);
    }

    /// <summary>Checks a user's password.</summary>
    /// <param name="token">Its row, which has a salt.</param>
    /// <returns>
    /// The token's secret, or null for a wrong password. <c>IsBusy</c> means that too many attempts are waiting, and
    /// nothing was checked.
    /// </returns>
    public async ValueTask<(string? Secret, bool IsBusy)> VerifyAsync(
        string name,
        TokenRow token,
        string password,
        string address,
        CancellationToken cancellation
    )
    {
        var salt = token.Password!;
        var digest = TokenRow.HashOf(salt.Salt + password);
        var secret =
            _verified.TryGetValue(name, out var known) && CryptographicOperations.FixedTimeEquals(known.Digest, digest)
                ? known.Secret
                : await JoinAsync(name, new Attempt(digest, address), password, salt).WaitAsync(cancellation);
        if (secret is null || !token.MatchesSecret(secret))
        {
            return (null, IsBusy: secret is null);
        }

        _verified[name] = (digest, secret);
        return (secret, IsBusy: false);
    }

    /// <summary>
    /// Starts a derivation, or joins one. Clients that send the same password, as all do after a rotation, share one
    /// derivation and one slot.
    /// </summary>
    /// <returns>The derived secret; null if too many attempts are waiting, or this one has waited too long.</returns>
    private Task<string?> JoinAsync(string name, Attempt attempt, string password, PasswordSalt salt)
    {
        lock (_gate)
        {
            var waiting = _attempts.GetValueOrDefault(name) ?? [];
            if (
                waiting.Find(other => CryptographicOperations.FixedTimeEquals(other.Digest, attempt.Digest)) is { } same
            )
            {
                return same.Task;
            }

            var fromSameAddress = waiting.Count(other => other.Address == attempt.Address);
            var maximum = fromSameAddress == 0 ? MaximumWithNewAddresses : MaximumAttempts;
            if (waiting.Count >= maximum || fromSameAddress >= MaximumAttempts / 2)
            {
                return Task.FromResult<string?>(null);
            }

            waiting.Add(attempt);
            _attempts[name] = waiting;
        }

        BackgroundTasks.StartJob(
            "password check",
            () => CheckAsync(name, attempt, password, salt),
            failed: () => Complete(name, attempt, secret: null)
        );
        return attempt.Task;
    }

    private async Task CheckAsync(string name, Attempt attempt, string password, PasswordSalt salt)
    {
        using var timeout = new CancellationTokenSource(_maximumWait, time);
        Complete(name, attempt, await DeriveAsync(name, password, salt, timeout.Token));
    }

    private void Complete(string name, Attempt attempt, string? secret)
    {
        lock (_gate)
        {
            var waiting = _attempts[name];
            waiting.Remove(attempt);
            if (waiting.Count == 0)
            {
                _attempts.Remove(name);
            }
        }

        attempt.SetResult(secret);
    }

    /// <returns>Null if it was cancelled while it waited in the queue.</returns>
    private async Task<string?> DeriveAsync(
        string queueName,
        string password,
        PasswordSalt salt,
        CancellationToken cancellation
    )
    {
        if (!await _hashQueue.EnterAsync(queueName, cost: 1, cancellation))
        {
            return null;
        }

        try
        {
            return await OwnThread.RunAsync(() =>
                Base64Url.EncodeToString(
                    Rfc2898DeriveBytes.Pbkdf2(
                        Encoding.UTF8.GetBytes(password),
                        Convert.FromHexString(salt.Salt),
                        salt.Rounds,
                        HashAlgorithmName.SHA256,
                        outputLength: 32
                    )
                )
            );
        }
        finally
        {
            _hashQueue.Leave(cost: 1);
        }
    }

    private sealed class Attempt(byte[] digest, string address)
        : TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public byte[] Digest => digest;

        public string Address => address;
    }
}
