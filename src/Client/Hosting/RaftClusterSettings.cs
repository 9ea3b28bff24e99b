using System.Collections.Immutable;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;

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

    /// <inheritdoc cref="RaftClusterOptions.FollowLeader"/>
    public bool FollowLeader { get; set; } = true;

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
            Endpoints = Endpoints.Select(endpoint => new Uri(endpoint)).ToImmutableArray(),
            SpecifiedTimeout = _timeout is { } specified ? Timeouts.Of(specified) : null,
            SilenceTimeout = SilenceTimeout,
            ConnectTimeout = ConnectTimeout,
            Consistency = Consistency,
            FollowLeader = FollowLeader,
            Idempotent = Idempotent,
            GatherWrites = GatherWrites,
            Http2 = Http2,
            Time = Time ?? TimeProvider.System,
        };
}

/// <summary>Validates settings, and reports all errors at once.</summary>
internal sealed class SettingsValidation : IValidateOptions<RaftClusterSettings>
{
    public ValidateOptionsResult Validate(string? name, RaftClusterSettings options)
    {
        var errors = new List<string>();
        if (options.Endpoints.Count == 0)
        {
            errors.Add(
                $"{nameof(options.Endpoints)} names no node: write http://host:port, in code or as "
                    + (string.IsNullOrEmpty(name) ? "RaftCluster:Endpoints." : $"ConnectionStrings:{name}.")
            );
        }

        foreach (var endpoint in options.Endpoints)
        {
            if (!Uri.TryCreate(endpoint, UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https"))
            {
                errors.Add($"{nameof(options.Endpoints)}: '{endpoint}' is not an endpoint; write http://host:port.");
            }
        }

        CheckUsable(nameof(options.Token), options.Token, token => HeaderText.Of(token, "The token"));
        CheckReadable(
            nameof(options.AuthoritiesFile),
            options.AuthoritiesFile,
            file => new AuthoritiesFile(file).Newest()
        );
        // A callback takes precedence, and the file is then never read.
        CheckReadable(
            nameof(options.TokenFile),
            options.TokenFile,
            file => options is { TokenProvider: null, RenewToken: null } ? TokenFile.Read(file) : file
        );
        CheckReadable(
            nameof(options.CertificateFile),
            options.CertificateFile,
            file => new ClientCertificate(file, options.KeyFile ?? file).Newest()
        );
        // The key was read with its certificate above, so this only checks that the file exists.
        CheckReadable(nameof(options.KeyFile), options.KeyFile, file => file);
        if (options is { KeyFile: not null, CertificateFile: null })
        {
            errors.Add(
                $"{nameof(options.KeyFile)} needs {nameof(options.CertificateFile)}, the certificate of that key."
            );
        }

        CheckPositive($"{nameof(options.Timeout)} ({nameof(options.Patience)})", options.Patience);
        CheckPositive(nameof(options.SilenceTimeout), options.SilenceTimeout);
        CheckPositive(nameof(options.ConnectTimeout), options.ConnectTimeout);
        if (options.ConnectTimeout > SettingsTimes.MaxDuration)
        {
            errors.Add(
                $"{nameof(options.ConnectTimeout)} is {SettingsTimes.Describe(options.ConnectTimeout)}; "
                    + $"it is at most {SettingsTimes.MaxDuration.Days} days."
            );
        }

        if (options.Consistency is Consistency.Bounded or < Consistency.Linearizable or > Consistency.Local)
        {
            errors.Add(
                $"{nameof(options.Consistency)} is Linearizable, Session or Local, "
                    + $"not {options.Consistency}: a bound belongs to each read."
            );
        }

        return errors.Count == 0 ? ValidateOptionsResult.Success : ValidateOptionsResult.Fail(errors);

        void CheckReadable(string setting, string? path, Func<string, object> read) =>
            CheckUsable(
                setting,
                path,
                file => File.Exists(file) ? read(file) : throw new IOException($"there is no file '{file}'.")
            );

        // Tries to use a setting, unless it is null, and records the error if that fails.
        void CheckUsable(string setting, string? text, Func<string, object> use)
        {
            try
            {
                if (text is not null && use(text) is IDisposable disposable)
                {
                    disposable.Dispose();
                }
            }
            catch (Exception wrong) when (wrong is IOException or UnauthorizedAccessException or ArgumentException)
            {
                errors.Add($"{setting}: {wrong.Message}");
            }
        }

        void CheckPositive(string setting, TimeSpan time)
        {
            if (Timeouts.Of(time) <= TimeSpan.Zero)
            {
                errors.Add($"{setting} is a time above zero, not {time}.");
            }
        }
    }
}

/// <summary>Detects mistaken durations in a configuration: .NET reads a bare number as days.</summary>
internal static class SettingsTimes
{
    /// <summary>The maximum duration of a timer.</summary>
    internal static readonly TimeSpan MaxDuration = Timeouts.Endless;

    private static readonly TimeSpan _warningThreshold = TimeSpan.FromDays(1);

    /// <summary>
    /// Returns warnings for timeouts of a day or more, which were probably meant as seconds. The values still apply,
    /// for compatibility.
    /// </summary>
    internal static IEnumerable<string> Warnings(RaftClusterSettings settings)
    {
        foreach (
            var (setting, time) in ((string, TimeSpan)[])
                [
                    (nameof(settings.Patience), settings.Patience),
                    (nameof(settings.ConnectTimeout), settings.ConnectTimeout),
                ]
        )
        {
            if (time >= _warningThreshold)
            {
                yield return $"{setting} is {Describe(time)}";
            }
        }
    }

    /// <summary>Formats a duration. For whole days, also shows how to write that number of seconds.</summary>
    internal static string Describe(TimeSpan time) =>
        time.Ticks % TimeSpan.TicksPerDay == 0
            ? $"{time.Days} {(time.Days == 1 ? "day" : "days")}; "
                + $"{time.Days} seconds are written {TimeSpan.FromSeconds(time.Days):c}"
            : $"{time:c}";
}
