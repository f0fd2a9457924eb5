{{/* First address of the primary range in apiserver.serviceClusterIPRange, which the Service `kubernetes` gets. */}}
{{- define "pintle.apiserver.serviceIP" -}}
{{- $range := .Values.apiserver.serviceClusterIPRange | splitList "," | first }}
{{- $parts := splitList "/" $range }}
{{- $address := first $parts }}
{{- if contains ":" $address }}
{{- printf "%s1" $address }}
{{- else }}
{{- $bytes := splitList "." $address }}
{{- $number := 0 }}
{{- range $bytes }}
{{- $number = add (mul $number 256) (int .) }}
{{- end }}
{{- $size := 1 }}
{{- range until (sub 32 (last $parts | int) | int) }}
{{- $size = mul $size 2 }}
{{- end }}
{{- if mod $number $size }}
{{- fail (printf "apiserver.serviceClusterIPRange: %s does not start at a multiple of its size" $range) }}
{{- end }}
{{- printf "%s.%d" (join "." (initial $bytes)) (last $bytes | int | add1) }}
{{- end }}
{{- end }}
