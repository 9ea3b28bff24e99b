using System.Collections.Immutable;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>A mutable counterpart of <see cref="RaftClusterOptions"/> that can be bound from configuration.</summary>
public sealed class RaftClusterSettings
{
    // Null until it is set. Only the default timeout lets a transfer that is making progress continue beyond it.
    private TimeSpan? _timeout;

    /// <summary>The base URLs of one or more nodes: <c>http://host:port</c>.</summary>
    public IList<string> Endpoints { get; } = [];

    /// <summary>
    /// The bearer token to authenticate with; null for none. It is sent unencrypted to http endpoints. A configuration
    /// change takes effect without a restart.
    /// </summary>
    public string? Token { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.TokenFile"/>
    public string? TokenFile { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.TokenProvider"/>
    public Func<CancellationToken, ValueTask<string?>>? TokenProvider { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.RenewToken"/>
    public Func<string?, CancellationToken, ValueTask<string>>? RenewToken { get; set; }

    /// <summary>
    /// A PEM file with the CAs to trust for https endpoints, reread for each new connection; null uses the machine's
    /// trust store.
    /// </summary>
    public string? AuthoritiesFile { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.CertificateFile"/>
    public string? CertificateFile { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.KeyFile"/>
    public string? KeyFile { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.Patience"/>
    public TimeSpan Patience
    {
        get => _timeout ?? TimeSpan.FromSeconds(10);
        set => _timeout = value;
    }

    /// <summary>The timeout of a call, including retries. An alias of <see cref="Patience"/>.</summary>
    public TimeSpan Timeout
    {
        get => Patience;
        set => Patience = value;
    }

    /// <inheritdoc cref="RaftClusterOptions.ThrowOnRefusal"/>
    public bool ThrowOnRefusal { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.ConnectTimeout"/>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <inheritdoc cref="RaftClusterOptions.SilenceTimeout"/>
    public TimeSpan SilenceTimeout { get; set; } = TimeSpan.FromMilliseconds(1200);

    /// <summary>
    /// The clock for renewals, retries and timeouts; null uses the system clock. The application's registered
    /// <see cref="TimeProvider"/> is ignored, because nodes expire leases in real time whatever a test's clock says.
    /// </summary>
    public TimeProvider? Time { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.Consistency"/>
    public Consistency Consistency { get; set; } = Consistency.Linearizable;

    /// <inheritdoc cref="RaftClusterOptions.HedgeWrites"/>
    public bool HedgeWrites { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.FollowLeader"/>
    public bool FollowLeader { get; set; } = true;

    /// <inheritdoc cref="RaftClusterOptions.ReadFrom"/>
    public ReadFrom? ReadFrom { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.Idempotent"/>
    public bool Idempotent { get; set; } = true;

    /// <inheritdoc cref="RaftClusterOptions.GatherWrites"/>
    public bool GatherWrites { get; set; }

    /// <inheritdoc cref="RaftClusterOptions.Http2"/>
    public bool Http2 { get; set; }

    /// <summary>
    /// Reads the settings from the section <c>RaftCluster</c>. The connection string <c>raft</c>, or the one named by
    /// the section's <c>ConnectionName</c>, takes precedence.
    /// </summary>
    /// <param name="configuration">The application's root configuration.</param>
    /// <exception cref="OptionsValidationException">A setting is unknown, or its value can't be read.</exception>
    public void Read(IConfiguration configuration)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        SettingsReader.Read(this, configuration, Options.DefaultName);
    }

    /// <summary>Validates these settings and converts them to client options.</summary>
    /// <exception cref="OptionsValidationException">A setting is wrong; the message names it.</exception>
    public RaftClusterOptions ToOptions() =>
        new SettingsValidation().Validate(name: null, this).Failures is { } errors
            ? throw new OptionsValidationException(Options.DefaultName, typeof(RaftClusterSettings), errors)
            : ToUncheckedOptions();

    internal RaftClusterOptions ToUncheckedOptions() =>
        new()
        {
            ThrowOnRefusal = ThrowOnRefusal,
            Token = Token,
            TokenFile = TokenFile,
            TokenProvider = TokenProvider,
            RenewToken = RenewToken,
            AuthoritiesFile = AuthoritiesFile,
            CertificateFile = CertificateFile,
            KeyFile = KeyFile,
            Endpoints = Endpoints.Select(UrlText.Parse).ToImmutableArray(),
            SpecifiedTimeout = _timeout is { } specified ? Timeouts.Of(specified) : null,
            SilenceTimeout = SilenceTimeout,
            ConnectTimeout = ConnectTimeout,
            Consistency = Consistency,
            FollowLeader = FollowLeader,
            HedgeWrites = HedgeWrites,
            ReadFrom = ReadFrom,
            Idempotent = Idempotent,
            GatherWrites = GatherWrites,
            Http2 = Http2,
            Time = Time ?? TimeProvider.System,
        };
}
