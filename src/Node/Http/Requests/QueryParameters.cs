using System.Collections.Frozen;
using System.Text;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary>
/// The decoded parameters of a query. A handler consumes each one that it knows with a <c>Take</c> method, and then
/// calls <see cref="RejectUnknown"/> to reject the others. Except for lists, a parameter may occur only once.
/// </summary>
internal struct QueryParameters
{
    /// <summary>Parameters that may be repeated.</summary>
    private static readonly FrozenSet<string> _lists = FrozenSet.Create("where", "fence", "guard", "exclude");

    /// <summary>Parameters that are keys or parts of keys, and so may be any bytes.</summary>
    private static readonly FrozenSet<string> _keyParameters = FrozenSet.Create("prefix", "start", "end", "separator");

    private ParameterList? _parameters;

    /// <summary>
    /// Lets a flag be <c>True</c> or <c>False</c>, as Python prints it. Writes reject those, so that an upgrade
    /// never turns a program's failing <c>all=True</c> into a delete.
    /// </summary>
    public readonly void AcceptCapitalizedFlags() => _parameters?.AcceptsCapitalizedFlags = true;

    public readonly bool IsEmpty => _parameters is not { Count: > 0 };

    /// <summary>Reads a query.</summary>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? Read(string query, out QueryParameters parameters)
    {
        parameters = default;
        if (query.Length == 0)
        {
            return null;
        }

        parameters._parameters = [];
        foreach (var range in query.AsSpan().Split('&'))
        {
            var pair = query.AsSpan(range);
            if (pair.IsEmpty)
            {
                continue;
            }

            var equalsAt = pair.IndexOf('=');
            var name = PercentEncoding.DecodeQuery(equalsAt < 0 ? pair : pair[..equalsAt]);
            if (name is null)
            {
                return Problem.Malformed("query", "a parameter's name is malformed: percent-encoded UTF-8 is expected");
            }

            var text = equalsAt < 0 ? "" : pair[(equalsAt + 1)..];
            // The value is null if it is not UTF-8. Only a key may be that, and is then kept as bytes.
            var value = PercentEncoding.DecodeQuery(text);
            var bytes = value is null && _keyParameters.Contains(name) ? PercentEncoding.DecodeQueryBytes(text) : null;
            if (value is null && bytes is null)
            {
                return Problem.Malformed(name, $"the value of {name} is malformed: percent-encoded UTF-8 is expected");
            }

            if (!_lists.Contains(name) && parameters.Has(name))
            {
                return Problem.Malformed(name, $"{name} is specified twice");
            }

            parameters._parameters.Add(new Parameter(name, value ?? "", bytes));
        }

        return null;
    }

    /// <summary>Whether a parameter is present and not consumed yet.</summary>
    public readonly bool Has(string name) => IndexOf(name) >= 0;

    /// <summary>Consumes a parameter and returns its value.</summary>
    /// <returns>Null when it is missing.</returns>
    public readonly string? Take(string name) => TakeParameter(name)?.Value;

    /// <summary>Consumes a parameter that is a key or a prefix, and returns its bytes.</summary>
    /// <returns>Null when it is missing.</returns>
    public readonly byte[]? TakeBytes(string name) =>
        TakeParameter(name) is { } parameter ? parameter.Bytes ?? Encoding.UTF8.GetBytes(parameter.Value) : null;

    /// <summary>
    /// The position of a parameter; -1 if it is missing. It uses a loop, because a lambda would allocate in each
    /// request, even in one without a query.
    /// </summary>
    private readonly int IndexOf(string name)
    {
        for (var at = 0; at < _parameters?.Count; at++)
        {
            if (_parameters[at].Name == name)
            {
                return at;
            }
        }

        return -1;
    }

    private readonly Parameter? TakeParameter(string name)
    {
        var at = IndexOf(name);
        if (at < 0)
        {
            return null;
        }

        var parameter = _parameters![at];
        _parameters.RemoveAt(at);
        return parameter;
    }

    /// <summary>Consumes all values of a repeated parameter, in order.</summary>
    public readonly IReadOnlyList<string> TakeAll(string name)
    {
        var values = new List<string>();
        while (Take(name) is { } value)
        {
            values.Add(value);
        }

        return values;
    }

    /// <summary>The parameters that are not consumed yet, in order.</summary>
    public readonly (string Name, string Value)[] Remaining() =>
        _parameters is null ? [] : [.. _parameters.Select(parameter => (parameter.Name, parameter.Value))];

    /// <summary>Whether a remaining key or prefix is empty.</summary>
    public readonly bool HasEmptyKey() =>
        _parameters?.Exists(static one => one is { Value: "", Bytes: null } && _keyParameters.Contains(one.Name))
        == true;

    /// <summary>The remaining parameters whose values are not UTF-8.</summary>
    public readonly (string Name, byte[] Bytes)[] Binary() =>
        _parameters is null
            ? []
            : [.. from one in _parameters where one.Bytes is not null select (one.Name, one.Bytes!)];

    /// <summary>Consumes a Boolean parameter: <c>name</c>, <c>name=true</c> or <c>name=false</c>.</summary>
    /// <returns>The error; null if it is valid.</returns>
    public readonly Problem? TakeFlag(string name, out bool on)
    {
        on = false;
        if (Take(name) is not { } value)
        {
            return null;
        }

        if (_parameters!.AcceptsCapitalizedFlags && value is "True" or "False")
        {
            on = value == "True";
            return null;
        }

        on = value is "true" or "";
        return on || value == "false"
            ? null
            : Problem.Malformed(name, $"{name} must be 'true' or 'false', not '{value}'");
    }

    /// <summary>Consumes every parameter that <paramref name="accept"/> knows.</summary>
    /// <returns>The first error that it returns; null for none.</returns>
    public readonly Problem? TakeEach(Func<string, string, (bool Known, Problem? Problem)> accept)
    {
        for (var at = 0; at < _parameters?.Count; )
        {
            var (known, problem) = accept(_parameters[at].Name, _parameters[at].Value);
            if (problem is not null)
            {
                return problem;
            }

            if (known)
            {
                _parameters.RemoveAt(at);
            }
            else
            {
                at++;
            }
        }

        return null;
    }

    /// <summary>Rejects any parameter that was not consumed.</summary>
    /// <param name="known">The names that the handler knows, for a hint.</param>
    public readonly Problem? RejectUnknown(params ReadOnlySpan<string> known)
    {
        if (_parameters is not { Count: > 0 })
        {
            return null;
        }

        var name = _parameters[0].Name;
        var hint = Platform.Configuration.NearestName.Hint(name, [.. known, .. RequestOptionNames.Parameters.Keys]);
        return Problem.Malformed(name, $"'{name}' is not a parameter of this resource{hint}");
    }

    /// <summary>A parameter.</summary>
    /// <param name="Value">Its value; empty when that is not UTF-8.</param>
    /// <param name="Bytes">The value, when it is not UTF-8.</param>
    private readonly record struct Parameter(string Name, string Value, byte[]? Bytes);

    // The flag is here so that a request without a query does not pay for it.
    private sealed class ParameterList : List<Parameter>
    {
        public bool AcceptsCapitalizedFlags { get; set; }
    }

    /// <summary>Consumes and validates the start, the end or the prefix of a range of keys.</summary>
    /// <param name="key">Its bytes; null when it is missing.</param>
    /// <param name="table">The table, because keys of <c>kv</c> may be any bytes; null if it is no row's key.</param>
    /// <returns>The error; null if it is valid or missing.</returns>
    public readonly Problem? TakeBound(string field, out byte[]? key, string? table = null)
    {
        key = TakeBytes(field);
        return key is null ? null : Keys.Check(field, key, mayBeEmpty: true, table);
    }
}
