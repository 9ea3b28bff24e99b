using Microsoft.Extensions.Options;
using RaftCluster.Shared;

namespace RaftCluster.Client;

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
            if (!UrlText.TryParse(endpoint, out var url) || url.Scheme is not ("http" or "https"))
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
        // If a callback supplies the token, the file is never read, so it only has to exist.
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
                $"{nameof(options.ConnectTimeout)} is "
                    + $"{SettingsTimes.Describe(options.ConnectTimeout)}; it must be at most "
                    + $"{SettingsTimes.MaxDuration.Days} days."
            );
        }

        if (options.Consistency is Consistency.Bounded or < Consistency.Linearizable or > Consistency.Local)
        {
            errors.Add(
                $"{nameof(options.Consistency)} must be Linearizable, Session or Local, not "
                    + $"{options.Consistency}: bounded staleness can be set only on individual reads."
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
                errors.Add($"{setting} is {time}, but must be greater than zero.");
            }
        }
    }
}
