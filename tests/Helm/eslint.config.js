import stylistic from '@stylistic/eslint-plugin'
import typescript from 'typescript-eslint'

export default [
  stylistic.configs.customize({ braceStyle: '1tbs', quoteProps: 'as-needed' }),
  { rules: { '@stylistic/arrow-parens': ['error', 'as-needed'], '@stylistic/max-len': ['error', 120] } },
  ...typescript.configs.strict.map(config => ({ ...config, files: ['src/**/*.ts'] })),
]
